// The subcommand `quorate cert`: creates certificates for members, clients and users, and explains
// why a certificate is not accepted.
#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "command_line/command_helpers.h"
#include "env/posix/files.h"
#include "env/tls/certificates.h"
#include "server/cli/commands.h"

namespace quorate::cli {
namespace {

constexpr std::uint64_t kMaxFile = std::uint64_t{1} << 20U;
constexpr int kDaysOfCa = 3650;
// Only the certificates of members contain this name. Without it, a member could not tell other
// members from users, because one CA signs the certificates of both. No host has this name.
constexpr const char* kMemberName = "member.quorate.invalid";

struct CreateArguments {
  tls::CertificateRequest request;
  std::string directory = "certs";
};

struct ShowArguments {
  std::string file;
  std::string ca;
  std::string host;
};

Result<void> write_pair(const std::string& path, const tls::KeyPair& pair) {
  namespace fs = std::filesystem;
  env::PosixFiles files;
  // Restricts the permissions before the file contains the key.
  QUORATE_RETURN_IF_ERROR(env::write_all(files, path + ".key", ""));
  fs::permissions(path + ".key", fs::perms::owner_read | fs::perms::owner_write);
  QUORATE_RETURN_IF_ERROR(env::write_all(files, path + ".key", pair.key));
  QUORATE_RETURN_IF_ERROR(env::write_all(files, path + ".pem", pair.certificate));
  fs::permissions(path + ".pem", fs::perms::group_read | fs::perms::others_read,
                  fs::perm_options::add);
  return {};
}

// Returns the CA in the directory. Creates it if there is none.
Result<tls::KeyPair> find_or_create_ca(const std::string& directory) {
  const std::string path = directory + "/ca";
  env::PosixFiles files;
  if (files.exists(path + ".pem")) {
    auto certificate = env::read_all(files, path + ".pem", kMaxFile);
    auto key = env::read_all(files, path + ".key", kMaxFile);
    QUORATE_RETURN_IF_ERROR(certificate);
    QUORATE_RETURN_IF_ERROR(key);
    return tls::KeyPair{std::move(*certificate), std::move(*key)};
  }
  std::filesystem::create_directories(directory);
  auto made = tls::create_ca("Quorate CA", kDaysOfCa);
  QUORATE_RETURN_IF_ERROR(made);
  QUORATE_RETURN_IF_ERROR(write_pair(path, *made));
  std::printf("created the CA %s.pem; keep %s.key secret, because it can sign new certificates\n",
              path.c_str(), path.c_str());
  return made;
}

int create(const CreateArguments& words) {
  const std::string& name = words.request.common_name;
  const std::string path = fmt::format("{}/{}", words.directory, name);
  if (name == "ca" || name.contains('/') || std::filesystem::exists(path + ".pem")) {
    return print_error(
        "quorate cert",
        invalid(fmt::format(
            "{}.pem cannot be created; choose another name, or delete the old certificate", path)));
  }
  tls::CertificateRequest request = words.request;
  for (const std::string& host : request.hosts) {
    const bool has_port = std::ranges::count(host, ':') == 1;  // an IPv6 address has more colons
    if (host.empty() || has_port || host.find_first_of("/[] ") != std::string::npos) {
      return print_error(
          "quorate cert",
          invalid(fmt::format(
              "--host: '{}' is not a host name or an IP address; leave out the scheme and the port",
              host)));
    }
  }
  if (!request.hosts.empty()) {
    request.hosts.emplace_back(kMemberName);
  }
  const auto written =
      find_or_create_ca(words.directory)
          .and_then([&](const tls::KeyPair& ca) { return tls::create_certificate(ca, request); })
          .and_then([&](const tls::KeyPair& pair) { return write_pair(path, pair); });
  if (!written) {
    return print_error("quorate cert", written.error());
  }
  const char* const file = path.c_str();
  const char* const directory = words.directory.c_str();
  std::printf(
      "created %s.pem and %s.key, valid for %d days\n\n"
      "A client uses them like this:\n"
      "  quorate ctl --cacert %s/ca.pem --cert %s.pem --key %s.key ...\n",
      file, file, words.request.days, directory, file, file);
  if (!words.request.hosts.empty()) {
    std::printf(
        "A member uses them like this, with URLs that begin with https://:\n"
        "  quorate serve --cert-file %s.pem --key-file %s.key --trusted-ca-file %s/ca.pem \\\n"
        "    --peer-cert-file %s.pem --peer-key-file %s.key --peer-trusted-ca-file %s/ca.pem \\\n"
        "    --peer-cert-allowed-hostname %s ...\n"
        "The last flag keeps clients from connecting as members.\n",
        file, file, directory, file, file, directory, kMemberName);
  }
  std::printf(
      "A library application passes them as TlsFiles:\n"
      "  {\"%s.pem\", \"%s.key\", \"%s/ca.pem\"}\n",
      file, file, directory);
  return 0;
}

int show(const ShowArguments& words) {
  const auto report = tls::examine_certificate(words.file, words.ca, words.host);
  if (!report) {
    return print_error("quorate cert", report.error());
  }
  std::printf("%s", report->text.c_str());
  for (const std::string& problem : report->problems) {
    std::printf("PROBLEM: %s\n", problem.c_str());
  }
  return report->problems.empty() ? 0 : 1;
}

}  // namespace

void add_cert_command(CLI::App& app, int& exit_code) {
  CLI::App* command = app.add_subcommand("cert", "Create and inspect TLS certificates");
  command->require_subcommand(1);

  CLI::App* creating =
      command->add_subcommand("create", "Create a certificate, and a CA if the directory has none");
  const auto request = std::make_shared<CreateArguments>();
  creating->add_option("NAME", request->request.common_name, "The name of the member or the user")
      ->required();
  creating
      ->add_option("--host", request->request.hosts,
                   "A hostname or IP address of the member; can be given more than once")
      ->delimiter(',');
  creating->add_option("--days", request->request.days, "How long the certificate is valid")
      ->check(CLI::Range(1, kDaysOfCa))
      ->capture_default_str();
  creating->add_option("--dir", request->directory, "The directory for the CA and the certificates")
      ->capture_default_str();
  creating->callback([request, &exit_code] { exit_code = create(*request); });

  CLI::App* showing =
      command->add_subcommand("show", "Show a certificate and check it for problems");
  const auto file = std::make_shared<ShowArguments>();
  showing->add_option("FILE", file->file, "The certificate in PEM format")->required();
  showing->add_option("--ca", file->ca, "Check that a CA in this file signed the certificate");
  showing->add_option("--host", file->host, "Check that the certificate is valid for this host");
  showing->callback([file, &exit_code] { exit_code = show(*file); });
}

}  // namespace quorate::cli
