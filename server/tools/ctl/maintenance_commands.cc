// The commands `alarm`, `defrag` and `snapshot save`.
#include <fmt/format.h>

#include <absl/strings/str_join.h>
#include <fcntl.h>
#include <openssl/evp.h>
#include <unistd.h>

#include <array>
#include <cctype>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <iostream>
#include <system_error>
#include <tuple>

#include "env/posix/files.h"
#include "server/proto/maintenance.pb.h"
#include "server/tools/ctl/ctl_commands.h"
#include "server/tools/ctl/progress_line.h"
#include "server/tools/ctl/text_helpers.h"

namespace quorate::ctl {
namespace {

namespace pb = etcdserverpb;

constexpr std::size_t kDigestBytes = 32;
constexpr std::size_t kPageBytes = 512;

// ---- alarm

void show_alarms(Context& context, const pb::AlarmResponse& answer) {
  context.output().show({&answer,
                         [&] {
                           std::string out;
                           for (const auto& alarm : answer.alarms()) {
                             out += fmt::format("memberID:{} alarm:{} \n", alarm.memberid(),
                                                pb::AlarmType_Name(alarm.alarm()));
                           }
                           return out;
                         },
                         [&] {
                           std::string out = header_fields(answer.header());
                           for (const auto& alarm : answer.alarms()) {
                             out += fmt::format(
                                 "{}{}\n", field("MemberID", alarm.memberid()),
                                 field_word("AlarmType", pb::AlarmType_Name(alarm.alarm())));
                           }
                           return out;
                         },
                         {},
                         {}});
}

pb::AlarmResponse alarms_of(Context& context) {
  pb::AlarmRequest request;
  request.set_action(pb::AlarmRequest::GET);
  return context.call<pb::AlarmResponse>("/etcdserverpb.Maintenance/Alarm", request,
                                         CallKind::kRead);
}

int run_alarm_list(Context& context) {
  check_argument_count(context, 0, 0, "alarm list command accepts no arguments");
  show_alarms(context, alarms_of(context));
  return 0;
}

int run_alarm_disarm(Context& context) {
  check_argument_count(context, 0, 0, "alarm disarm command accepts no arguments");
  pb::AlarmResponse all;
  const pb::AlarmResponse raised = alarms_of(context);
  for (const auto& alarm : raised.alarms()) {
    pb::AlarmRequest request;
    request.set_action(pb::AlarmRequest::DEACTIVATE);
    request.set_memberid(alarm.memberid());
    request.set_alarm(alarm.alarm());
    const auto answer = context.call<pb::AlarmResponse>("/etcdserverpb.Maintenance/Alarm", request,
                                                        CallKind::kWrite);
    all.mutable_alarms()->MergeFrom(answer.alarms());
    *all.mutable_header() = answer.header();
  }
  show_alarms(context, all);
  return 0;
}

// ---- defrag

int run_defrag(Context& context) {
  int failures = 0;
  for (const std::string& endpoint : selected_endpoints(context)) {
    const auto client = context.client_of(endpoint);
    pb::DefragmentResponse answer;
    const rpc::Status status =
        context.log_in_and_call(*client, "/etcdserverpb.Maintenance/Defragment",
                                pb::DefragmentRequest{}, answer, CallKind::kWrite);
    if (status.ok()) {
      std::cout << "Finished defragmenting etcd member[" << endpoint << "]\n";
    } else {
      context.print_connection_error(*client);
      std::cerr << "Failed to defragment etcd member[" << endpoint << "] (" << status.message
                << ")\n";
      ++failures;
    }
  }
  return failures > 0 ? kExitError : 0;
}

// ---- snapshot

// Writes a snapshot to a file whose name ends in `.part`. finish() checks the SHA-256 at the end of
// the snapshot, syncs the file, gives it its final name, and syncs the folder.
class SnapshotDownload {
 public:
  explicit SnapshotDownload(std::string path)
      : path_(std::move(path)),
        part_(fmt::format("{}.part", path_)),
        file_(::open(part_.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600)),
        digest_(EVP_MD_CTX_new()) {
    if (file_ < 0) {
      EVP_MD_CTX_free(digest_);
      std::string why = std::generic_category().message(errno);
      why[0] = static_cast<char>(std::tolower(static_cast<unsigned char>(why[0])));
      throw CommandError{kExitIo,
                         fmt::format("could not open {} (open {}: {})", part_, part_, why)};
    }
    EVP_DigestInit_ex(digest_, EVP_sha256(), nullptr);
  }
  ~SnapshotDownload() {
    EVP_MD_CTX_free(digest_);
    ::close(file_);
    if (!is_done_) {
      ::unlink(part_.c_str());
    }
  }
  SnapshotDownload(const SnapshotDownload&) = delete;
  SnapshotDownload& operator=(const SnapshotDownload&) = delete;

  void write(std::string_view bytes) {
    size_ += bytes.size();
    // The last 32 bytes of the snapshot are the SHA-256 of all bytes before them.
    tail_ += bytes;
    if (tail_.size() > kDigestBytes) {
      const std::size_t count = tail_.size() - kDigestBytes;
      EVP_DigestUpdate(digest_, tail_.data(), count);
      tail_.erase(0, count);
    }
    while (!bytes.empty()) {
      const ssize_t written = ::write(file_, bytes.data(), bytes.size());
      if (written < 0 && errno != EINTR) {
        fail(fmt::format("could not write {}", part_));
      }
      bytes.remove_prefix(written > 0 ? static_cast<std::size_t>(written) : 0);
    }
  }

  [[nodiscard]] std::size_t size() const { return size_; }

  void finish() {
    if (size_ % kPageBytes != kDigestBytes) {
      throw CommandError{
          kExitInterrupted,
          fmt::format(
              "sha256 checksum not found [bytes: {}]: the snapshot was cut short; save it again",
              size_)};
    }
    std::array<unsigned char, kDigestBytes> made{};
    EVP_DigestFinal_ex(digest_, made.data(), nullptr);
    if (std::memcmp(made.data(), tail_.data(), kDigestBytes) != 0) {
      throw CommandError{kExitInterrupted,
                         "the snapshot does not match its checksum; save it again"};
    }
    if (::fsync(file_) != 0) {
      fail(fmt::format("could not sync {}", part_));
    }
    if (std::rename(part_.c_str(), path_.c_str()) != 0) {
      fail(fmt::format("could not rename {} to {}", part_, path_));
    }
    is_done_ = true;
    if (const auto synced = env::PosixFiles{}.sync_directory(env::parent_of(path_)); !synced) {
      throw CommandError{kExitIo, fmt::format("{} may not survive a power cut: {}", path_,
                                              synced.error().message)};
    }
  }

 private:
  [[noreturn]] void fail(const std::string& what) const {
    throw CommandError{kExitIo,
                       fmt::format("{} ({})", what, std::generic_category().message(errno))};
  }

  const std::string path_;
  const std::string part_;
  int file_;
  EVP_MD_CTX* digest_;
  std::string tail_;
  std::size_t size_ = 0;
  bool is_done_ = false;
};

int run_snapshot_save(Context& context) {
  check_argument_count(context, 1, 1, "snapshot save expects one argument");
  if (context.endpoints().size() != 1) {
    throw CommandError{
        kExitBadArguments,
        fmt::format("snapshot must be requested to one selected node, not multiple [{}]",
                    absl::StrJoin(context.endpoints(), " "))};
  }
  SnapshotDownload file{context.words()[0]};
  const auto queue = std::make_shared<client::CallEventQueue>();
  client::CallRequest request;
  request.path = "/etcdserverpb.Maintenance/Snapshot";
  request.start_within = context.command_timeout();
  context.client().begin(std::move(request), queue);
  ProgressLine progress;
  for (;;) {
    const client::CallEvent news = *queue->next();
    if (news.kind == client::CallEvent::CallEventKind::kEnded) {
      context.check(context.client(), news.status, kExitInterrupted);
      break;
    }
    pb::SnapshotResponse piece;
    std::ignore = piece.ParseFromString(news.bytes);
    file.write(piece.blob());
    progress("saving", file.size(), file.size() + piece.remaining_bytes());
  }
  file.finish();
  context.output().write(fmt::format("Snapshot saved at {}\n", context.words()[0]));
  return 0;
}

}  // namespace

std::vector<CtlCommand> maintenance_commands() {
  return {
      {"alarm list", "", "List the alarms", {}, run_alarm_list},
      {"alarm disarm", "", "Disarm all alarms", {}, run_alarm_disarm},
      {"defrag",
       "",
       "Release unused disk space of each endpoint",
       {{"cluster", 0, FlagKind::kBool, "false", "Use all members instead of --endpoints"}},
       run_defrag},
      {"snapshot save", "<file>", "Save a snapshot of one member's store", {}, run_snapshot_save}};
}

}  // namespace quorate::ctl
