// SPDX-License-Identifier: Apache-2.0
//
// See s3_client.h. Old releases of libcurl sign the query string unchanged, so this file sorts and encodes it.
#include "cli/s3_client.h"

#include <curl/curl.h>
#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <charconv>
#include <chrono>
#include <cstdlib>
#include <ctime>
#include <format>
#include <thread>
#include <utility>

namespace zraft::cli {
namespace {

constexpr std::size_t document_bytes_max = std::size_t{16} << 20;
constexpr std::size_t message_bytes_max = 300;
constexpr long connect_seconds = 5;
constexpr long silence_seconds = 15;
constexpr long joining_silence_seconds = 300;  // a server may assemble a multipart upload before it answers
constexpr std::time_t clock_error_seconds_max = 5;
constexpr std::chrono::milliseconds retry_pause_min(50);
constexpr std::chrono::milliseconds retry_pause_max(2000);
constexpr int attempts_min = 3;

enum Status : std::uint16_t {
  ok = 200,
  redirect = 300,
  unauthorized = 401,
  forbidden = 403,
  request_timeout = 408,
  range_not_satisfiable = 416,
  too_many_requests = 429,
  server_error = 500,
  not_implemented = 501,
};

std::string percent_encoded(BytesView text, bool keeps_slashes) {
  std::string out;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    const bool is_kept =
        (byte < 0x80 && std::isalnum(byte) != 0) || BytesView("-._~").contains(c) || (keeps_slashes && c == '/');
    out += is_kept ? std::string(1, c) : std::format("%{:02X}", byte);
  }
  return out;
}

std::vector<unsigned char> hash_of(BytesView bytes, const EVP_MD* kind) {
  std::vector<unsigned char> hash(EVP_MAX_MD_SIZE);
  unsigned size = 0;
  if (EVP_Digest(bytes.data(), bytes.size(), hash.data(), &size, kind, nullptr) != 1) size = 0;
  hash.resize(size);
  return hash;
}

// Returns the request's headers. With the checksums, the server rejects a body that was corrupted in transit. A bucket
// with Object Lock requires Content-MD5.
std::vector<std::string> headers_of(const S3Request& request, const S3Settings& settings) {
  std::vector<std::string> headers{"x-amz-content-sha256: "};
  for (const unsigned char byte : hash_of(request.body.value_or(""), EVP_sha256()))
    headers[0] += std::format("{:02x}", byte);
  if (!settings.token.empty()) headers.push_back("x-amz-security-token: " + settings.token);
  if (!request.body) return headers;
  headers.emplace_back(request.result_tag == nullptr || request.body->empty() ? "Content-Type: application/octet-stream"
                                                                              : "Content-Type: application/xml");
  const std::vector<unsigned char> md5 = hash_of(*request.body, EVP_md5());
  std::array<unsigned char, 32> text{};
  const int size = EVP_EncodeBlock(text.data(), md5.data(), static_cast<int>(md5.size()));
  if (size != 0) headers.push_back("Content-MD5: " + std::string(text.begin(), text.begin() + size));
  return headers;
}

long status_of(CURL* curl) {
  long status = 0;
  curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
  return status;
}

std::string header_of(CURL* curl, const char* name) {
  curl_header* header = nullptr;
  return curl_easy_header(curl, name, 0, CURLH_HEADER, -1, &header) == CURLHE_OK ? header->value : "";
}

struct Download {
  CURL* curl;
  const S3Request& request;
  Bytes body = {};
  std::uint64_t skipped = 0;
  bool is_full = false;
};

// The write callback for libcurl. A server may ignore the Range header and send the whole object, so this function
// drops the bytes outside the range.
std::size_t take_bytes(char* data, std::size_t /*one*/, std::size_t size, void* context) {
  Download& download = *static_cast<Download*>(context);
  const long status = status_of(download.curl);
  const bool is_object = download.request.length != 0 && status < redirect;
  BytesView bytes(data, size);
  if (is_object && status == ok) {
    const std::uint64_t unwanted = std::min<std::uint64_t>(download.request.offset - download.skipped, size);
    download.skipped += unwanted;
    bytes.remove_prefix(unwanted);
  }
  const std::size_t free_bytes = (is_object ? download.request.length : document_bytes_max) - download.body.size();
  download.body += bytes.substr(0, free_bytes);
  download.is_full = is_object && bytes.size() > free_bytes;
  return bytes.size() > free_bytes ? 0 : size;
}

std::string without_secrets(std::string text, const S3Settings& settings) {
  for (const std::string& secret : {settings.secret, settings.token}) {
    if (!secret.empty() && text.contains(secret)) return "(a text with a secret)";
  }
  text.resize(std::min(text.size(), message_bytes_max));
  std::ranges::replace_if(text, [](unsigned char c) { return c < ' '; }, ' ');
  return text;
}

}  // namespace

std::vector<BytesView> xml_elements(BytesView xml, const std::string& tag) {
  const std::string open = "<" + tag + ">";
  const std::string close = "</" + tag + ">";
  std::vector<BytesView> contents;
  for (std::size_t begin = xml.find(open); begin != BytesView::npos; begin = xml.find(open)) {
    xml.remove_prefix(begin + open.size());
    if (const std::size_t end = xml.find(close); end != BytesView::npos) contents.push_back(xml.substr(0, end));
  }
  return contents;
}

std::string xml_text(BytesView xml, const std::string& tag) {
  static const std::map<BytesView, char> entities{
      {"amp", '&'}, {"lt", '<'}, {"gt", '>'}, {"quot", '"'}, {"apos", '\''}};
  const std::vector<BytesView> all = xml_elements(xml, tag);
  std::string text;
  for (BytesView rest = all.empty() ? "" : all.front(); !rest.empty();) {
    const std::size_t end = rest.front() == '&' ? rest.find(';') : BytesView::npos;
    const BytesView name = end == BytesView::npos ? "" : rest.substr(1, end - 1);
    unsigned char code = entities.contains(name) ? static_cast<unsigned char>(entities.at(name)) : 0;
    const bool is_hex = name.starts_with("#x");
    if (name.starts_with('#')) std::from_chars(name.begin() + (is_hex ? 2 : 1), name.end(), code, is_hex ? 16 : 10);
    text += code == 0 ? rest.front() : static_cast<char>(code);
    rest.remove_prefix(code == 0 ? 1 : end + 1);
  }
  return text;
}

struct S3Client::Attempt {
  Result<Response> result;
  bool is_retryable = false;
  std::string region = {};      // the bucket's region, if the response names it
  std::time_t clock_error = 0;  // seconds by which the clock of this machine is ahead of the server's
};

S3Client::S3Client(std::string bucket, Duration retry_time, LogSink log)
    : bucket_(std::move(bucket)), retry_time_(retry_time), log_(std::move(log)) {
  curl_global_init(CURL_GLOBAL_DEFAULT);
}

Result<S3Settings> S3Client::settings() {
  Result<S3Settings> settings = read_s3_settings([](const char* name) -> std::string {
    const char* const value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): nothing sets a variable
    return value == nullptr ? "" : value;
  });
  const std::scoped_lock lock(mutex_);
  if (!settings) return settings;
  if (!region_.empty()) settings->region = region_;
  // Keep using the endpoint that was read first. While another program rewrites the configuration file, the file may
  // name no endpoint, and the data would then go to the default endpoint, AWS.
  if (!endpoint_) endpoint_ = settings->endpoint;
  settings->endpoint = *endpoint_;
  return settings;
}

// Returns the URL of the request. On AWS, the bucket's name goes into the host name if it has only lower-case letters,
// digits and dashes; AWS's certificates do not cover names with a dot. In all other cases the bucket's name goes into
// the path, because other servers rarely have a host name for each bucket.
std::string S3Client::url_of(const S3Request& request, const S3Settings& settings) const {
  const std::string aws =
      std::format("s3.{}.amazonaws.com{}", settings.region, settings.region.starts_with("cn-") ? ".cn" : "");
  const bool is_host = bucket_.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == std::string::npos;
  std::string url = !settings.endpoint.empty() ? std::format("{}/{}", settings.endpoint, bucket_)
                    : is_host                  ? std::format("https://{}.{}", bucket_, aws)
                                               : std::format("https://{}/{}", aws, bucket_);
  if (!request.key.empty() || (settings.endpoint.empty() && is_host)) url += "/" + percent_encoded(request.key, true);
  char separator = '?';
  for (const auto& [name, value] : request.query) {
    url += std::exchange(separator, '&') + name + "=" + percent_encoded(value, false);
  }
  return url;
}

Result<S3Client::Response> S3Client::send(const S3Request& request) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::nanoseconds(retry_time_.ns);
  std::chrono::milliseconds pause = retry_pause_min;
  for (int attempts = 1;; ++attempts, pause = std::min(pause * 2, retry_pause_max)) {
    // A failure to read the settings is retried too, because another program may be rewriting the credentials file.
    const Result<S3Settings> now = settings();
    Attempt last = now ? attempt(request, *now) : Attempt{.result = fail(now), .is_retryable = true};
    if (now) learn_from(last, *now);
    const bool is_late = attempts >= attempts_min && deadline <= std::chrono::steady_clock::now() + pause;
    if (last.result) return std::move(last.result);
    if (!last.is_retryable || is_late) {
      const Error& why = last.result.error();
      return fail(why.code, std::format("{} s3://{}/{}: {}", request.method, bucket_, request.key, why.text));
    }
    std::this_thread::sleep_for(pause);
  }
}

void S3Client::learn_from(Attempt& attempt, const S3Settings& settings) {
  const std::scoped_lock lock(mutex_);
  if (!attempt.result && is_s3_name(attempt.region) && attempt.region != settings.region) {
    region_ = attempt.region;
    attempt.is_retryable = true;
  }
  if (std::abs(attempt.clock_error) <= clock_error_seconds_max) return;
  const std::string text =
      std::format("the clock of this machine is {} s {} that of the server; correct it, for example with NTP",
                  std::abs(attempt.clock_error), attempt.clock_error > 0 ? "ahead of" : "behind");
  if (!attempt.result) attempt.result.error().text += "; " + text;
  if (attempt.result && !std::exchange(has_warned_of_clock_, true)) log_(LogLevel::warning, text);
}

S3Client::Attempt S3Client::attempt(const S3Request& request, const S3Settings& settings) {
  std::unique_lock lock(mutex_);
  const Handle handle = idle_.empty() ? Handle(curl_easy_init(), curl_easy_cleanup) : idle_.back();
  if (!idle_.empty()) idle_.pop_back();
  lock.unlock();
  CURL* const curl = handle.get();
  if (curl == nullptr) return {.result = fail(Code::io, "libcurl cannot start")};
  curl_slist* list = nullptr;
  for (const std::string& header : headers_of(request, settings)) list = curl_slist_append(list, header.c_str());
  const std::unique_ptr<curl_slist, decltype(&curl_slist_free_all)> headers(list, curl_slist_free_all);
  Download download{.curl = curl, .request = request};
  std::array<char, CURL_ERROR_SIZE> problem{};
  const bool joins_parts = request.body && request.query.contains("uploadId") && request.result_tag != nullptr;
  curl_easy_setopt(curl, CURLOPT_URL, url_of(request, settings).c_str());
  curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, request.method);
  curl_easy_setopt(curl, CURLOPT_HTTPHEADER, list);
  curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, static_cast<long>(CURL_HTTP_VERSION_1_1));
  curl_easy_setopt(curl, CURLOPT_AWS_SIGV4, ("aws:amz:" + settings.region + ":s3").c_str());
  curl_easy_setopt(curl, CURLOPT_USERNAME, settings.key_id.c_str());
  curl_easy_setopt(curl, CURLOPT_PASSWORD, settings.secret.c_str());
  curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, connect_seconds);
  curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 1L);
  curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, joins_parts ? joining_silence_seconds : silence_seconds);
  curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, problem.data());
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, take_bytes);
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, &download);
  if (!settings.ca_file.empty()) curl_easy_setopt(curl, CURLOPT_CAINFO, settings.ca_file.c_str());
  if (request.length != 0) {
    curl_easy_setopt(curl, CURLOPT_RANGE,
                     std::format("{}-{}", request.offset, request.offset + request.length - 1).c_str());
  }
  if (request.body) {
    curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request.body->size()));
    // NOLINTNEXTLINE(bugprone-suspicious-stringview-data-usage): the size is set above
    curl_easy_setopt(curl, CURLOPT_POSTFIELDS, request.body->empty() ? "" : request.body->data());
  }
  const std::time_t sent = std::time(nullptr);
  const CURLcode code = curl_easy_perform(curl);
  Attempt done;
  if (code == CURLE_OK || download.is_full) {
    done =
        judge(request, settings, status_of(curl), {.body = std::move(download.body), .etag = header_of(curl, "ETag")});
    if (done.region.empty()) done.region = header_of(curl, "x-amz-bucket-region");
    const std::time_t theirs = curl_getdate(header_of(curl, "Date").c_str(), nullptr);
    if (theirs > 0) done.clock_error = std::clamp(theirs, sent, std::max(sent, std::time(nullptr))) - theirs;
  } else {
    const bool is_of_certificate = code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE;
    const std::string why = problem[0] == '\0' ? curl_easy_strerror(code) : problem.data();
    done = {.result = fail(is_of_certificate ? Code::denied : Code::io,
                           why + (is_of_certificate ? "; name the CA of the server in AWS_CA_BUNDLE" : "")),
            .is_retryable = !is_of_certificate};
  }
  curl_easy_reset(curl);
  lock.lock();
  idle_.push_back(handle);
  return done;
}

// Turns a response into a result, and decides whether a retry may help. Also checks the body, because a server may send
// the status 200 before it knows the result, and then an error as the body.
S3Client::Attempt S3Client::judge(const S3Request& request, const S3Settings& settings, long status,
                                  Response response) {
  if (status == range_not_satisfiable && request.length != 0) return {.result = Response{}};
  const bool is_complete =
      request.result_tag == nullptr || response.body.contains(std::format("</{}>", request.result_tag));
  const bool is_good = status >= ok && status < redirect;
  if (is_good && is_complete && (request.length != 0 || !response.body.contains("<Error>"))) {
    return {.result = std::move(response)};
  }
  const std::string name = xml_text(response.body, "Code");
  const std::string text = name.empty() ? "the answer is not one of S3; check AWS_ENDPOINT_URL"
                                        : without_secrets(name + ": " + xml_text(response.body, "Message"), settings);
  const bool is_renewable = name == "ExpiredToken" || name == "TokenRefreshRequired";
  Code code = status == forbidden || status == unauthorized || is_renewable ? Code::denied : Code::io;
  if (name == "NoSuchKey" || name == "NoSuchUpload") code = Code::not_found;
  if (name == "NoSuchBucket") code = Code::bad_request;
  const bool was_disturbed = name == "RequestTimeout" || name == "BadDigest" || name == "XAmzContentSHA256Mismatch" ||
                             name == "IncompleteBody" || name == "OperationAborted";
  return {.result = fail(code, std::format("status {}, {}", status, text)),
          .is_retryable = is_good || (status >= server_error && status != not_implemented) ||
                          status == too_many_requests || status == request_timeout || is_renewable || was_disturbed,
          .region = xml_text(response.body, "Region")};
}

}  // namespace zraft::cli
