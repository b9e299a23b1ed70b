// SPDX-License-Identifier: Apache-2.0
//
// The searches that the project runs. docs/model_checker.md has their sizes.
#pragma once

#include <span>
#include <string_view>

namespace zraft::model {

struct Profile {
  std::string_view name;    // those of the large ones end with "_large"
  std::string_view bounds;  // see bounds.h
  std::string_view start;   // commands of script.h, separated by commas
};

[[nodiscard]] std::span<const Profile> profiles();

}  // namespace zraft::model
