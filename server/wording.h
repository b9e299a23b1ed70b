// SPDX-License-Identifier: Apache-2.0
//
// Messages name the settings of zraftd, such as tls_cert. Whoever has started zraftd with the flags of etcd does not
// have these settings. So each message is reworded on its way out, and the code that wrote it need not know the reader.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "server/settings.h"

namespace zraft::server {

// Returns the text with the flags of etcd in place of the settings, if the settings came from such flags. Only names
// with an underscore are replaced, because `data` or `listen` are also words. A reworded text stays as it is.
[[nodiscard]] std::string in_terms_of(const Settings& settings, std::string_view text);

// Returns the name by which the operator knows this setting.
[[nodiscard]] std::string name_of_setting(const Settings& settings, std::string_view setting);

// Replaces each word that could be a setting. Parts of paths, and words in double quotes, are not such words.
[[nodiscard]] std::string with_words_replaced(std::string_view text,
                                              const std::function<std::string(std::string_view)>& replacement);

}  // namespace zraft::server
