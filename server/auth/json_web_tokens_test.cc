#include "server/auth/json_web_tokens.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/pem.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <fstream>

namespace quorate::server {
namespace {

using ::testing::HasSubstr;

constexpr std::int64_t kNow = 1'700'000'000;

class JsonWebTokensTest : public ::testing::Test {
 protected:
  JsonWebTokensTest()
      : folder_(std::filesystem::path{::testing::TempDir()} /
                ("jwt-" + std::to_string(::getpid()))) {
    std::filesystem::create_directory(folder_);
  }
  ~JsonWebTokensTest() override { std::filesystem::remove_all(folder_); }

  [[nodiscard]] std::string path(const std::string& name) const { return folder_ / name; }
  // Writes a key pair to the files `private` and `public`.
  void write_keys(EVP_PKEY* key) const {
    std::FILE* file = std::fopen(path("private").c_str(), "w");
    PEM_write_PrivateKey(file, key, nullptr, nullptr, 0, nullptr, nullptr);
    std::fclose(file);
    file = std::fopen(path("public").c_str(), "w");
    PEM_write_PUBKEY(file, key);
    std::fclose(file);
    EVP_PKEY_free(key);
  }
  [[nodiscard]] std::shared_ptr<const JsonWebTokens> load(const std::string& method) const {
    return JsonWebTokens::load({method, path("public"), path("private")}).value();
  }
  // Checks that a token is valid for its lifetime, and that a changed token is invalid.
  static void check(const JsonWebTokens& tokens) {
    const std::string token = tokens.create("ann", 7, kNow).value();
    EXPECT_EQ(tokens.user_of(token, kNow + 299), "ann");
    EXPECT_EQ(tokens.user_of(token, kNow + 300), std::nullopt);
    EXPECT_EQ(tokens.user_of(token, kNow, 7), "ann");
    EXPECT_EQ(tokens.user_of(token, kNow, 8), std::nullopt) << "the auth rules have changed";
    for (const std::size_t at : {std::size_t{5}, token.find('.') + 9, token.rfind('.') + 9}) {
      std::string changed = token;
      changed[at] = changed[at] == 'A' ? 'B' : 'A';
      EXPECT_EQ(tokens.user_of(changed, kNow), std::nullopt) << changed;
    }
  }

  const std::filesystem::path folder_;
};

TEST_F(JsonWebTokensTest, TokensNameTheirUsersWhenTheCacheOverflows) {
  std::ofstream{path("private")} << "a secret";
  const auto tokens = load("HS256");
  const std::string first = tokens->create("first", 7, kNow).value();
  EXPECT_EQ(tokens->user_of(first, kNow), "first");
  for (int i = 0; i < 4200; ++i) {  // the cache holds 4,096 tokens
    const std::string user = std::to_string(i);
    ASSERT_EQ(tokens->user_of(tokens->create(user, 7, kNow).value(), kNow), user);
  }
  EXPECT_EQ(tokens->user_of(first, kNow), "first");
}

TEST_F(JsonWebTokensTest, TokensCanBeSignedWithEveryMethod) {
  std::ofstream{path("private")} << "a secret";
  for (const char* method : {"HS256", "HS384", "HS512"}) {
    check(*load(method));
  }
  write_keys(EVP_RSA_gen(2048));
  for (const char* method : {"RS256", "RS384", "RS512", "PS256", "PS384", "PS512"}) {
    check(*load(method));
  }
  for (const auto& [method, curve] :
       {std::pair{"ES256", "P-256"}, std::pair{"ES384", "P-384"}, std::pair{"ES512", "P-521"}}) {
    write_keys(EVP_EC_gen(curve));
    check(*load(method));
  }
  write_keys(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"));
  check(*load("EdDSA"));
}

// Python's modules hmac and base64 have created this token.
TEST_F(JsonWebTokensTest, TokensOfOtherProgramsAreAccepted) {
  std::ofstream{path("private")} << "secret";
  const std::string token =
      "eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9."
      "eyJ1c2VybmFtZSI6ImFubiIsInJldmlzaW9uIjoxLCJleHAiOjE4MDAwMDAwMDB9."
      "_Vasn7TK2mdpqTtqormBhG0u-iDrA_uFN4V5V5S3uEw";
  EXPECT_EQ(load("HS256")->user_of(token, kNow), "ann");
}

// The claim `nbf` of this token is kNow.
TEST_F(JsonWebTokensTest, ATokenIsInvalidBeforeItsBeginning) {
  std::ofstream{path("private")} << "secret";
  const std::string token =
      "eyJhbGciOiJIUzI1NiJ9."
      "eyJ1c2VybmFtZSI6ImFubiIsInJldmlzaW9uIjoxLCJleHAiOjE4MDAwMDAwMDAsIm5iZiI6MTcwMDAwMDAwMH0."
      "e9aLrcWglsuH89w99qkb3dvZL0z-0VQlo7tpe8tmJ_U";
  const auto tokens = load("HS256");
  EXPECT_EQ(tokens->user_of(token, kNow - 1), std::nullopt);
  EXPECT_EQ(tokens->user_of(token, kNow), "ann");
}

TEST_F(JsonWebTokensTest, ATokenWithAnotherMethodIsInvalid) {
  std::ofstream{path("private")} << "a secret";
  const std::string token = load("HS512")->create("ann", 7, kNow).value();
  EXPECT_EQ(load("HS256")->user_of(token, kNow), std::nullopt);
  EXPECT_EQ(load("HS256")->user_of("eyJhbGciOiJub25lIn0.eyJ1c2VybmFtZSI6ImFubiJ9.", kNow),
            std::nullopt);
  EXPECT_EQ(load("HS256")->user_of("a.b", kNow), std::nullopt);
}

TEST_F(JsonWebTokensTest, APublicKeyOnlyChecksTokens) {
  write_keys(EVP_EC_gen("P-256"));
  const std::string token = load("ES256")->create("ann", 7, kNow).value();
  const auto only_checks = JsonWebTokens::load({"ES256", path("public"), ""}).value();
  EXPECT_EQ(only_checks->user_of(token, kNow), "ann");
  EXPECT_EQ(only_checks->create("ann", 7, kNow), std::nullopt);
}

TEST_F(JsonWebTokensTest, ErrorsNameTheOptionOrTheFile) {
  const auto error_of = [](const JwtOptions& options) {
    return JsonWebTokens::load(options).error().message;
  };
  EXPECT_THAT(error_of({"RS128", "", ""}), HasSubstr("'RS128' is unknown"));
  EXPECT_THAT(error_of({"RS256", "", ""}), HasSubstr("pub-key and priv-key are missing"));
  EXPECT_THAT(error_of({"RS256", path("missing"), ""}), HasSubstr("missing: No such file"));
  write_keys(EVP_EC_gen("P-256"));
  EXPECT_THAT(error_of({"RS256", path("public"), ""}), HasSubstr("no RSA key, which RS256 needs"));
  std::filesystem::rename(path("public"), path("older"));
  write_keys(EVP_EC_gen("P-256"));
  EXPECT_THAT(error_of({"ES256", path("older"), path("private")}),
              HasSubstr("older is not the public key of"));
  std::ofstream{path("private")} << "no key";
  EXPECT_THAT(error_of({"RS256", "", path("private")}), HasSubstr("contains no private key"));
}

}  // namespace
}  // namespace quorate::server
