// SPDX-License-Identifier: Apache-2.0
//
// See bucket.h.
#include "cli/bucket.h"

#include <algorithm>
#include <atomic>
#include <charconv>
#include <format>
#include <thread>
#include <utility>
#include <vector>

#include "cli/s3_client.h"
#include "zraft/archive/format.h"

namespace zraft::cli {
namespace {

constexpr std::size_t part_bytes_min = std::size_t{8} << 20;  // above S3's minimum of 5 MiB for all parts but the last
constexpr std::uint64_t parts_planned_max = 9'000;            // leaves a margin below S3's limit of 10,000 parts
constexpr std::size_t requests_at_once = 16;

std::string xml_escaped(BytesView text) {
  std::string out;
  for (const char c : text) out += c == '&' ? "&amp;" : c == '<' ? "&lt;" : std::string(1, c);
  return out;
}

// Writes one object as a multipart upload, or with a single PUT if it fits into one part. All parts but the last have
// the same size, because some servers require that.
class Upload final : public backup::Output {
 public:
  Upload(S3Client& client, std::string key, std::uint64_t size)
      : client_(client),
        key_(std::move(key)),
        part_bytes_(std::max<std::uint64_t>(part_bytes_min, size / parts_planned_max)) {}
  // NOLINTNEXTLINE(bugprone-exception-escape): its format strings are constants
  ~Upload() override {
    if (!id_.empty()) static_cast<void>(client_.send({.method = "DELETE", .key = key_, .query = {{"uploadId", id_}}}));
  }
  Upload(const Upload&) = delete;
  Upload& operator=(const Upload&) = delete;
  Upload(Upload&&) = delete;
  Upload& operator=(Upload&&) = delete;

  Result<> append(BytesView bytes) override {
    while (!bytes.empty()) {
      if (Result<> sent = part_.size() == part_bytes_ ? send_part() : Result<>(); !sent) return sent;
      const BytesView piece = bytes.substr(0, part_bytes_ - part_.size());
      part_ += piece;
      bytes.remove_prefix(piece.size());
    }
    return {};
  }

  Result<> finish() override {
    if (id_.empty()) return without_answer(client_.send({.method = "PUT", .key = key_, .body = part_}));
    if (Result<> sent = send_part(); !sent) return sent;
    const std::string list = "<CompleteMultipartUpload>" + listed_parts_ + "</CompleteMultipartUpload>";
    Result<> joined = without_answer(client_.send({.method = "POST",
                                                   .key = key_,
                                                   .query = {{"uploadId", id_}},
                                                   .body = list,
                                                   .result_tag = "CompleteMultipartUploadResult"}));
    // not_found can mean that an earlier attempt has completed the upload, and only its response was lost. So count the
    // upload as done if the object exists with exactly the uploaded size.
    if (!joined && joined.error().code == Code::not_found) {
      const auto end = client_.send({.key = key_, .offset = size_ - 1, .length = 2});
      if (end && end->body.size() == 1) joined = {};
    }
    if (joined) id_.clear();
    return joined;
  }

  static Result<> without_answer(const Result<S3Client::Response>& sent) { return sent ? Result<>() : fail(sent); }

 private:
  Result<> send_part() {
    if (id_.empty()) {
      const auto begun = client_.send({.method = "POST",
                                       .key = key_,
                                       .query = {{"uploads", ""}},
                                       .body = "",
                                       .result_tag = "InitiateMultipartUploadResult"});
      if (!begun) return fail(begun);
      id_ = xml_text(begun->body, "UploadId");
      if (id_.empty()) return fail(Code::io, "the server has begun no upload of " + key_);
    }
    const std::string number = std::to_string(++parts_);
    const auto sent = client_.send(
        {.method = "PUT", .key = key_, .query = {{"partNumber", number}, {"uploadId", id_}}, .body = part_});
    if (!sent) return fail(sent);
    listed_parts_ +=
        std::format("<Part><PartNumber>{}</PartNumber><ETag>{}</ETag></Part>", number, xml_escaped(sent->etag));
    size_ += part_.size();
    part_.clear();
    return {};
  }

  S3Client& client_;
  const std::string key_;
  const std::size_t part_bytes_;
  std::string id_;  // the id of the multipart upload; empty if none is open
  Bytes part_;
  std::size_t parts_ = 0;
  std::string listed_parts_;
  std::uint64_t size_ = 0;  // the total bytes of the parts sent so far
};

class Bucket final : public archive::ObjectStore {
 public:
  // `prefix` is empty, or ends with a slash.
  Bucket(const std::string& bucket, std::string prefix, Duration retry_time, const LogSink& log)
      : client_(bucket, retry_time, log), prefix_(std::move(prefix)), url_("s3://" + bucket + "/" + prefix_) {}

  [[nodiscard]] S3Client& client() { return client_; }

  [[nodiscard]] std::string place_of(const std::string& name) const override {
    return name.empty() ? url_.substr(0, url_.size() - 1) : url_ + name;
  }

  Result<> put(const std::string& name, BytesView bytes) override {
    return Upload::without_answer(client_.send({.method = "PUT", .key = prefix_ + name, .body = bytes}));
  }

  Result<std::unique_ptr<backup::Output>> begin(const std::string& name, std::uint64_t size) override {
    return std::make_unique<Upload>(client_, prefix_ + name, size);
  }

  Result<Bytes> get(const std::string& name, std::uint64_t offset, std::size_t length) override {
    auto got = client_.send({.key = prefix_ + name, .offset = offset, .length = length});
    if (!got && got.error().code == Code::not_found) return fail(Code::not_found, place_of(name) + " is missing");
    return got ? Result<Bytes>(std::move(got->body)) : fail(got);
  }

  Result<std::vector<Listed>> list(const std::string& folder) override {
    const std::string start = start_of(folder);
    std::vector<Listed> listed;
    const auto add = [&](const std::string& key, const std::string& size, bool is_folder) {
      if (!key.starts_with(start) || key.size() <= start.size() + (is_folder ? 1 : 0)) return;
      Listed& one =
          listed.emplace_back(key.substr(start.size(), key.size() - start.size() - (is_folder ? 1 : 0)), 0, is_folder);
      std::from_chars(size.data(), std::to_address(size.end()), one.size);
    };
    const Result<> read = read_pages(
        {.query = {{"delimiter", "/"}, {"list-type", "2"}, {"prefix", start}}, .result_tag = "ListBucketResult"},
        {{"continuation-token", "NextContinuationToken"}}, [&add](BytesView page) {
          for (const BytesView one : xml_elements(page, "Contents"))
            add(xml_text(one, "Key"), xml_text(one, "Size"), false);
          for (const BytesView one : xml_elements(page, "CommonPrefixes")) add(xml_text(one, "Prefix"), "", true);
        });
    if (!read) return fail(read);
    std::ranges::sort(listed, {}, &Listed::name);
    return listed;
  }

  Result<> remove(const std::string& name) override { return send_deletion({.key = prefix_ + name}); }

  // Aborts the abandoned multipart uploads in `folder`. Only the folder of full backups can have any, because no other
  // object is large enough for a multipart upload.
  Result<> remove_unfinished(const std::string& folder, const Chooser& is_abandoned) override {
    if (folder != archive::full_folder) return {};
    const std::string start = start_of(folder);
    std::vector<S3Request> deletions;
    Result<> done =
        read_pages({.query = {{"prefix", start}, {"uploads", ""}}, .result_tag = "ListMultipartUploadsResult"},
                   {{"key-marker", "NextKeyMarker"}, {"upload-id-marker", "NextUploadIdMarker"}}, [&](BytesView page) {
                     for (const BytesView one : xml_elements(page, "Upload")) {
                       const std::string key = xml_text(one, "Key");
                       if (!key.starts_with(start) || !is_abandoned(key.substr(start.size()))) continue;
                       deletions.push_back({.key = key, .query = {{"uploadId", xml_text(one, "UploadId")}}});
                     }
                   });
    for (std::size_t at = 0; done && at < deletions.size(); ++at) done = send_deletion(deletions[at]);
    return done;
  }

  void in_parallel(std::size_t count, const std::function<void(std::size_t)>& job) override {
    std::atomic<std::size_t> next = 0;
    const auto work = [&] {
      for (std::size_t number = next++; number < count; number = next++) job(number);
    };
    std::vector<std::jthread> threads;
    for (std::size_t started = 1; started < std::min(count, requests_at_once); ++started) threads.emplace_back(work);
    work();
  }

 private:
  [[nodiscard]] std::string start_of(const std::string& folder) const {
    return folder.empty() ? prefix_ : prefix_ + folder + "/";
  }

  Result<> send_deletion(S3Request request) {
    request.method = "DELETE";
    const Result<> sent = Upload::without_answer(client_.send(request));
    return !sent && sent.error().code == Code::not_found ? Result<>() : sent;
  }

  // Calls `take` with each page of a listing. `markers` maps each continuation parameter of the request to the XML
  // element that holds its next value. A page may be empty although more pages follow.
  Result<> read_pages(S3Request request, const std::map<std::string, std::string>& markers,
                      const std::function<void(BytesView)>& take) {
    for (;;) {
      const auto page = client_.send(request);
      if (!page) return fail(page);
      take(page->body);
      if (xml_text(page->body, "IsTruncated") != "true") return {};
      const auto before = request.query;
      for (const auto& [parameter, tag] : markers) {
        if (std::string value = xml_text(page->body, tag); !value.empty()) request.query[parameter] = std::move(value);
      }
      if (request.query == before)
        return fail(Code::io, "the server of " + url_ + " cuts a list, and cannot continue it");
    }
  }

  S3Client client_;
  const std::string prefix_;
  const std::string url_;
};

}  // namespace

Result<std::unique_ptr<archive::ObjectStore>> open_bucket(const std::string& url, Duration retry_time,
                                                          const LogSink& log) {
  constexpr BytesView scheme = "s3://";
  std::string path = url.starts_with(scheme) ? url.substr(scheme.size()) : "";
  while (path.ends_with('/')) path.pop_back();
  path += '/';
  const std::string bucket = path.substr(0, path.find('/'));
  // The error does not quote the URL, because a URL may contain a secret before an @.
  if (!is_s3_name(bucket) || path.contains("//") || path.contains("/./") || path.contains("/../")) {
    return fail(Code::bad_request,
                "write a bucket as s3://BUCKET/PATH; for a server other than AWS, set AWS_ENDPOINT_URL");
  }
  auto store = std::make_unique<Bucket>(bucket, path.substr(bucket.size() + 1), retry_time, log);
  if (const auto settings = store->client().settings(); !settings) return fail(settings);
  return store;
}

}  // namespace zraft::cli
