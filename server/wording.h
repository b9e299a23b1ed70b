// SPDX-License-Identifier: Apache-2.0
//
// Messages name the settings of zraftd, such as tls_cert, which an operator who uses etcd's flags does not know. These
// functions translate a message just before it is printed, so the code that creates it need not know how zraftd was
// started.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "server/settings.h"

namespace zraft::server {

// Replaces the names of settings in the text with etcd's flags, if the settings came from such flags. Replaces only
// names with an underscore, because `data` and `listen` are also ordinary words. A second call changes nothing.
[[nodiscard]] std::string in_terms_of(const Settings& settings, std::string_view text);

// Returns the name by which the operator knows this setting.
[[nodiscard]] std::string name_of_setting(const Settings& settings, std::string_view setting);

// Replaces each word of the text with `replacement(word)`. Opening parentheses and trailing punctuation are not part of
// a word. Slashes and double quotes are, so that a path or a quoted word is never mistaken for the name of a setting.
[[nodiscard]] std::string with_words_replaced(std::string_view text,
                                              const std::function<std::string(std::string_view)>& replacement);

}  // namespace zraft::server
