// SPDX-License-Identifier: Apache-2.0
//
// Generated profiles. A feature is an action with a budget, a switch (both in bounds.h), or a kind of member. A new
// action or switch is a feature by itself. features.cc needs a line for it only if it can do nothing alone.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "test/model/profiles.h"

namespace zraft::model {

// The names of all features.
[[nodiscard]] std::vector<std::string> features();

// Two searches with all these features, one in steps and one in leaps, each of so many states. None if a name is
// unknown, or if the features exclude each other, as two voters and five do.
[[nodiscard]] std::vector<Profile> profiles_with(const std::vector<std::string>& names, std::size_t states);

// The same for each set of `count` features.
[[nodiscard]] std::vector<Profile> combinations(std::size_t count, std::size_t states);

}  // namespace zraft::model
