// SPDX-License-Identifier: Apache-2.0
//
// The searches that were written by hand. They go deeper than the generated ones of features.h.
#pragma once

#include <string>
#include <vector>

namespace zraft::model {

struct Profile {
  std::string name;    // ends with "_large" for a search that takes minutes
  std::string bounds;  // the bounds in the text form of bounds.h
  std::string start;   // commands of script.h, separated by commas
};

[[nodiscard]] std::vector<Profile> profiles();

}  // namespace zraft::model
