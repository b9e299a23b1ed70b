// SPDX-License-Identifier: Apache-2.0
//
// Decodes the input as an object of an archive, as an object's name, and as the body of an object with a valid
// checksum. Then it uses each accepted object as the code that reads and prunes an archive does.
#include "fuzz/fuzzer.h"
#include "zraft/archive/catalog.h"
#include "zraft/archive/retention.h"
#include "zraft/base/fields.h"

namespace zraft::archive {
namespace {

void use(Volume volume) {
  const Retention retention({volume}, volume.kept_from);
  for (const Full& full : volume.fulls) static_cast<void>(retention.keeps(full));
  static_cast<void>(encode(volume.ends_of_groups()));
  for (const History& history : Catalog{.volumes = {std::move(volume)}, .damage = {}}.histories()) {
    static_cast<void>(utc_text_of(rounded_up(history.newest().until)));
    for (const Chain& chain : history.chains) {
      CHECK(chain.fulls.empty() || chain.first() <= chain.span.last, "a chain offers only what it has");
    }
  }
}

void use(LogObject object) {
  Volume volume;
  for (Piece& piece : object.pieces) {
    const auto records = parse_records(std::move(piece.records), piece.span.group_id, piece.span.after);
    if (!records) fuzz::expect_refusal(records.error());
    volume.add(std::move(piece.span));
  }
  CHECK(decode_volume(encode(volume), volume.name).has_value(), "added spans stay in order");
  use(std::move(volume));
}

template <class Object>
void read(BytesView input, Result<Object> (*decode)(BytesView, const std::string&)) {
  if (const Result<Object> whole = decode(input, ""); !whole) fuzz::expect_refusal(whole.error());
  Object object;
  if (!decode_fields<OwnFields>(input, object)) return;
  Result<Object> decoded = decode(encode(object), object.name);
  decoded ? use(std::move(*decoded)) : fuzz::expect_refusal(decoded.error());
}

}  // namespace
}  // namespace zraft::archive

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace archive = zraft::archive;
  const std::string input(zraft::fuzz::view(data, size));
  archive::read(input, archive::decode_volume);
  archive::read(input, archive::decode_log_object);
  static_cast<void>(archive::start_of_volume(input));
  static_cast<void>(archive::parse_full_name(input));
  return 0;
}
