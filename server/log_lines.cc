// SPDX-License-Identifier: Apache-2.0
//
// See log_lines.h.
#include "server/log_lines.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <memory>
#include <nlohmann/json.hpp>

#include "server/line_writer.h"
#include "zraft/base/printable.h"

namespace zraft::server {
namespace {

std::string_view column_of(LogLevel level) {
  switch (level) {
    case LogLevel::debug: return "DEBUG  ";
    case LogLevel::info: return "INFO   ";
    case LogLevel::warning: return "WARNING";
    case LogLevel::error: break;
  }
  return "ERROR  ";
}

// 2026-03-01T12:00:00.123Z
std::string iso_time(std::int64_t since_epoch_ms) {
  const auto seconds = static_cast<std::time_t>(since_epoch_ms / 1000);
  std::tm parts{};
  ::gmtime_r(&seconds, &parts);
  char day[32];
  char fraction[8];
  std::strftime(day, sizeof day, "%Y-%m-%dT%H:%M:%S", &parts);
  std::snprintf(fraction, sizeof fraction, ".%03dZ", static_cast<int>(since_epoch_ms % 1000));
  return std::string(day) + fraction;
}

}  // namespace

std::string format_line(LogFormat format, std::int64_t since_epoch_ms, LogLevel level, std::string_view text) {
  const std::string time = iso_time(since_epoch_ms);
  if (format == LogFormat::text) {
    return time + " " + std::string(column_of(level)) + " " + printable(text) + "\n";
  }
  nlohmann::ordered_json line;
  if (format == LogFormat::etcd) {
    line["level"] = level == LogLevel::warning ? std::string_view("warn") : name_of(level);
    line["ts"] = time;
    line["caller"] = "zraftd";
    line["msg"] = text;
  } else {
    line["time"] = time;
    line["level"] = name_of(level);
    line["text"] = text;
  }
  return line.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

namespace {

LogSink log_to_descriptor(int descriptor, const std::string& name, LogFormat format) {
  const auto line_of = [format](LogLevel level, std::string_view text) {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    const auto now_ms = std::chrono::duration_cast<std::chrono::milliseconds>(now).count();
    return format_line(format, now_ms, level, text);
  };
  const auto writer = std::make_shared<LineWriter>(descriptor, [line_of, name](std::size_t dropped) {
    return line_of(LogLevel::warning, std::to_string(dropped) + " log lines were dropped, because " + name +
                                          " was read too slowly; read it faster, or raise log_level");
  });
  return [line_of, writer](LogLevel level, std::string_view text) { writer->write(line_of(level, text)); };
}

}  // namespace

LogSink log_to_stderr(LogFormat format) { return log_to_descriptor(STDERR_FILENO, "stderr", format); }

// A file stays open until the process ends, because the last write of a LineWriter may outlive it.
Result<LogSink> log_to(const std::vector<std::string>& outputs, LogFormat format) {
  std::vector<LogSink> sinks;
  for (const std::string& output : outputs) {
    int descriptor = output == "stdout" ? STDOUT_FILENO : STDERR_FILENO;
    if (output != "stdout" && output != "stderr") {
      descriptor = ::open(output.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0644);
    }
    if (descriptor < 0) {
      return fail(Code::io, "cannot write the log to " + output + ": " + std::strerror(errno) +
                                "; choose a file in a directory that this process may write");
    }
    sinks.push_back(log_to_descriptor(descriptor, output, format));
  }
  return LogSink([sinks = std::move(sinks)](LogLevel level, std::string_view text) {
    for (const LogSink& sink : sinks) sink(level, text);
  });
}

}  // namespace zraft::server
