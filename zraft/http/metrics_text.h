// SPDX-License-Identifier: Apache-2.0
//
// The content type of a page with metrics, and their writer.
#pragma once

#include "zraft/monitoring/metrics_text.h"

namespace zraft::http {

constexpr const char* metrics_type = "text/plain; version=0.0.4";

using monitoring::Labels;
using monitoring::Metrics;

}  // namespace zraft::http
