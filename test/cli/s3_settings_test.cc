// SPDX-License-Identifier: Apache-2.0
//
// The credentials of a bucket, from variables and from files as people and tools write them.
#include "cli/s3_settings.h"

#include <gtest/gtest.h>

#include <fstream>
#include <map>

#include "cli/temporary_files.h"

namespace zraft::cli {
namespace {

class SettingsOfS3 : public testing::Test {
 protected:
  void write(const char* variable, const std::string& text) {
    variables_[variable] = directory_.path() + "/" + variable;
    std::ofstream(variables_[variable]) << text;
  }
  Result<S3Settings> read() {
    return read_s3_settings([this](const char* name) { return variables_[name]; });
  }

  TemporaryDirectory directory_;
  std::map<std::string, std::string> variables_{{"HOME", directory_.path()}};
};

TEST_F(SettingsOfS3, ComeFromTheChosenProfileHoweverItsFileWasSaved) {
  write("AWS_SHARED_CREDENTIALS_FILE",
        "\xEF\xBB\xBF[backup] # ours\r\n; old: aws_access_key_id = OLD\r\nAWS_ACCESS_KEY_ID=\"KEY\"\r\n"
        "aws_secret_access_key\t= a/b+c= ; since May\r\n[default]\r\naws_session_token = other");
  write("AWS_CONFIG_FILE", "[profile backup]\nregion = eu-west-1\nendpoint_url = http://127.0.0.1:9/\n");
  variables_["AWS_PROFILE"] = "backup";
  const S3Settings settings = read().value();
  EXPECT_EQ(settings.key_id, "KEY");
  EXPECT_EQ(settings.secret, "a/b+c=");
  EXPECT_EQ(settings.token, "");
  EXPECT_EQ(settings.region, "eu-west-1");
  EXPECT_EQ(settings.endpoint, "http://127.0.0.1:9");
}

TEST_F(SettingsOfS3, HaveTheEndpointOfTheSectionOfServices) {
  write("AWS_CONFIG_FILE",
        "[default]\naws_access_key_id = A\naws_secret_access_key = B\nservices = own\n[services own]\ns3 =\n\n"
        "  endpoint_url = http://127.0.0.1:9\nsts =\n  endpoint_url = http://127.0.0.1:8\n");
  EXPECT_EQ(read()->endpoint, "http://127.0.0.1:9");
}

TEST_F(SettingsOfS3, NeverMixVariablesWithTheCredentialsOfAFile) {
  write("AWS_SHARED_CREDENTIALS_FILE", "[default]\naws_access_key_id=A\naws_secret_access_key=B\naws_session_token=C");
  variables_["AWS_ACCESS_KEY_ID"] = "KEY";
  EXPECT_EQ(read().error().code, Code::denied);
  variables_["AWS_SECRET_ACCESS_KEY"] = "secret\n";
  EXPECT_EQ(read()->secret, "secret");
  EXPECT_EQ(read()->token, "");
}

TEST_F(SettingsOfS3, RefuseWhatCouldChangeARequestAndShowNoSecret) {
  for (const auto& [name, value] : {std::pair{"AWS_SESSION_TOKEN", "hidden\r\nHost: other"},
                                    {"AWS_REGION", "hidden:s3"},
                                    {"AWS_ENDPOINT_URL", "https://user:hidden@127.0.0.1"},
                                    {"AWS_ENDPOINT_URL", "file:///hidden"}}) {
    variables_ = {{"AWS_ACCESS_KEY_ID", "KEY"}, {"AWS_SECRET_ACCESS_KEY", "hidden"}, {name, value}};
    variables_["HOME"] = directory_.path();
    const Result<S3Settings> settings = read();
    ASSERT_FALSE(settings) << name;
    EXPECT_EQ(settings.error().code, Code::bad_request);
    EXPECT_FALSE(settings.error().text.contains("hidden")) << settings.error().text;
  }
}

}  // namespace
}  // namespace zraft::cli
