// SPDX-License-Identifier: Apache-2.0
//
// Generates profiles from combinations of features. A feature is an action with a budget, a switch (both in bounds.h),
// or a kind of member. A new action or switch becomes a feature automatically. It needs a line in with_needs() in
// features.cc only if it has no effect without another feature.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "test/model/profiles.h"

namespace zraft::model {

// The names of all features.
[[nodiscard]] std::vector<std::string> features();

// Returns two searches that have all features in `names`, one in single steps and one in leaps, each limited to
// `states` states. Returns none if a name is unknown, or if the features exclude each other, like two voters and five.
[[nodiscard]] std::vector<Profile> profiles_with(const std::vector<std::string>& names, std::size_t states);

// Like profiles_with(), for every set of `count` features.
[[nodiscard]] std::vector<Profile> combinations(std::size_t count, std::size_t states);

}  // namespace zraft::model
