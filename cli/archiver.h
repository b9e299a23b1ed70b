// SPDX-License-Identifier: Apache-2.0
//
// `zraft backup ARCHIVE --continuous`: runs an Archiver with the real network, clock and storage. Writes its log to
// stderr, and serves its report as Prometheus metrics.
#pragma once

#include <string>

#include "cli/commands.h"
#include "zraft/archive/archiver.h"

namespace zraft::cli {

[[nodiscard]] std::string metrics_of(const archive::ArchiverReport& report, archive::Date now);

// Runs the continuous backup until SIGTERM or SIGINT arrives. Returns earlier if the archive is unusable and only a
// change of the settings can help.
[[nodiscard]] Outcome run_archiver(Command command, const Archive& wanted);

}  // namespace zraft::cli
