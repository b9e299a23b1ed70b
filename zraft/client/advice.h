// SPDX-License-Identifier: Apache-2.0
//
// Commands of `zraft` that an error, a log line or `zraft health` advises. An operator can run them as they stand.
#pragma once

#include <string>
#include <vector>

namespace zraft::client {

using CommandWords = std::vector<std::string>;

// `host`: a node that knows the group; empty: the command needs none, or the operator has just named some.
[[nodiscard]] CommandWords command_of(const std::string& host, const std::string& verb, const CommandWords& arguments,
                                      const CommandWords& options = {});
// Gives the node of `peer` a working member again. It leaves a member alone that works.
[[nodiscard]] CommandWords renewal_of(const std::string& host, const std::string& group, const std::string& peer);
// Quotes the words for a shell where necessary.
[[nodiscard]] std::string shell_line(const CommandWords& words);

}  // namespace zraft::client
