// SPDX-License-Identifier: Apache-2.0
//
// See scan_printer.h.
#include "cli/scan_printer.h"

#include <utility>

#include "cli/printing.h"
#include "zraft/admin/json.h"

namespace zraft::cli {
namespace {

std::string beginning(bool has_more) {
  return std::string("{\"more\":") + (has_more ? "true" : "false") + ",\"items\":[";
}

}  // namespace

bool ScanPrinter::add(const kv::Page& page) {
  std::string text = is_json_ && limit_ == 0 && count_ == 0 ? beginning(false) : "";
  for (const kv::KeyValue& item : page.items) {
    if (is_json_) {
      std::string one = client::line_of(client::json_of(item));
      one.pop_back();
      text += (count_ == 0 ? "" : ",") + one;
    } else {
      text += item.key + "\t" + item.value + "\n";
    }
    ++count_;
  }
  has_more_ = page.more;
  if (!is_json_ || limit_ == 0) return print(text);
  items_ += text;
  return true;
}

Outcome ScanPrinter::end() {
  if (!is_json_) return {};
  return {Exit::done, limit_ == 0 ? "]}\n" : beginning(has_more_) + items_ + "]}\n", {}};
}

// If the JSON output has begun, closes its list of items and appends the fields of the failure to the same object.
Outcome ScanPrinter::fail(Outcome failure) {
  if (is_json_ && limit_ == 0 && count_ > 0) failure.out.replace(0, 1, "],");
  return failure;
}

}  // namespace zraft::cli
