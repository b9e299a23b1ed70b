// SPDX-License-Identifier: Apache-2.0
//
// Converts one encoded message to the JSON of json_format.h while its bytes arrive, so that neither form has to be in
// memory as a whole. The writer descends into large nested messages, and lets protobuf convert all other fields.
#pragma once

#include <google/protobuf/message.h>

#include <cstddef>
#include <memory>
#include <vector>

#include "zraft/base/bytes.h"

namespace zraft::etcd {

class JsonWriter {
 public:
  // `type` is any message of the type to convert, and `size` is the size of the encoded input.
  // Requires: the elements of a repeated field follow each other, and no other field comes twice.
  JsonWriter(const google::protobuf::Message& type, std::size_t size);

  // Takes the next bytes, and appends the JSON of the fields that they complete. Returns false if they are not valid.
  [[nodiscard]] bool take(BytesView input, Bytes& out);
  [[nodiscard]] bool is_complete() const { return levels_.empty(); }

 private:
  using Field = google::protobuf::FieldDescriptor;
  // A message, outer or nested, whose conversion is in progress.
  struct Level {
    std::unique_ptr<google::protobuf::Message> message;
    std::size_t left = 0;         // bytes of the message that are still to be read
    const Field* last = nullptr;  // the field that was written last
  };
  enum class Step { done, needs_input, invalid };

  [[nodiscard]] Step step(BytesView& input, Bytes& out);
  [[nodiscard]] bool convert(const Field& field, BytesView encoded, Bytes& out);
  void begin_field(const Field& field, Bytes& out);

  std::vector<Level> levels_;
  Bytes buffer_;  // the received part of an incomplete field
  bool has_begun_ = false;
};

}  // namespace zraft::etcd
