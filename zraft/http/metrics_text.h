// SPDX-License-Identifier: Apache-2.0
//
// The content type of a metrics page, and the types that write such a page.
#pragma once

#include "zraft/monitoring/metrics_text.h"

namespace zraft::http {

constexpr const char* metrics_type = "text/plain; version=0.0.4";

using monitoring::Labels;
using monitoring::Metrics;

}  // namespace zraft::http
