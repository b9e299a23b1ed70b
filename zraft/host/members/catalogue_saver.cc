// SPDX-License-Identifier: Apache-2.0
//
// See catalogue_saver.h.
#include "zraft/host/members/catalogue_saver.h"

namespace zraft::host {

void CatalogueSaver::save(std::uint32_t file, Saved done) {
  changes_.note(file);
  waiting_.push_back(std::move(done));
  if (!is_writing_) write();
}

void CatalogueSaver::write() {
  is_writing_ = true;
  auto changed = std::make_shared<const directories::CatalogueChanges::Encoded>(changes_.take(catalogue_));
  const auto work = [&files = files_, changed] { return directories::CatalogueChanges::write(files, *changed); };
  compute(worker_, lifetime_, work,
          [this, changed, served = std::exchange(waiting_, {})](const Result<>& saved) mutable {
            is_writing_ = false;
            if (!saved) {
              for (const auto& [number, bytes] : *changed) changes_.note(number);
            }
            for (Saved& done : served) done(saved);
            if (!waiting_.empty() && !is_writing_) write();
          });
}

}  // namespace zraft::host
