// The command `top`, which shows the overview of the console in a terminal
// (docs/server/console.md).
#include <fmt/format.h>

#include <absl/strings/str_split.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>
#include <map>
#include <optional>

#include "base/text.h"
#include "server/proto/console.pb.h"
#include "server/tools/ctl/ctl_commands.h"
#include "server/tools/ctl/event_waiter.h"
#include "server/tools/ctl/text_helpers.h"

namespace quorate::ctl {
namespace {

using quoratepb::LeaderChange;
using quoratepb::MemberOverview;
using quoratepb::OverviewResponse;
using quoratepb::Problem;
using quoratepb::Sample;

constexpr std::uint32_t kChartSeconds = 3600;
constexpr double kSampleSeconds = 10;

enum class Emphasis : std::uint8_t { kNone, kBold, kFaint, kRed };
struct ScreenLine {
  std::string text;
  Emphasis emphasis = Emphasis::kNone;
};
using Screen = std::vector<ScreenLine>;

// ---- Texts

// Escapes control characters, which would be commands for the terminal.
std::string printable(std::string_view text) {
  const std::string quoted = in_quotes(text);
  return quoted.substr(1, quoted.size() - 2);
}

std::string padded(std::string text, std::size_t width) {
  text.resize(std::max(text.size(), width), ' ');
  return text;
}

std::string format_count(double value) {
  std::array<char, 32> text{};
  std::snprintf(text.data(), text.size(), "%.*f", value > 0 && value < 10 ? 1 : 0, value);
  return text.data();
}
std::string format_entries(double value) { return std::to_string(std::lround(value)); }
std::string format_latency(double seconds) {
  std::array<char, 32> text{};
  std::snprintf(text.data(), text.size(), "%.*f ms", seconds < 0.01 ? 2 : 0, seconds * 1000);
  return seconds > 0 ? text.data() : "-";
}
std::string format_bytes(double bytes) { return human_bytes(static_cast<std::uint64_t>(bytes)); }
std::string format_age(double seconds) {
  const auto whole = static_cast<std::uint64_t>(seconds);
  if (whole < 120) {
    return fmt::format("{} s", whole);
  }
  if (whole < 7200) {
    return fmt::format("{} min", whole / 60);
  }
  return whole < 172'800 ? fmt::format("{} h", whole / 3600) : fmt::format("{} d", whole / 86'400);
}

// Returns the name of a member, or its id if it has not started or was removed.
std::string member_name(const OverviewResponse& overview, std::uint64_t id) {
  for (const MemberOverview& each : overview.members()) {
    if (each.member().id() == id && !each.member().name().empty()) {
      return printable(each.member().name());
    }
  }
  return hex_of_number(id);
}

bool is_down(const OverviewResponse& overview) {
  return !overview.problems().empty() && overview.problems(0).kind() == Problem::NO_QUORUM;
}

std::string expiry_text(const OverviewResponse& overview, std::uint64_t id) {
  quoratepb::ExpiringCertificate expiring;
  for (const MemberOverview& each : overview.members()) {
    if (each.member().id() == id) {
      expiring = each.report().expiring_certificate();
    }
  }
  return fmt::format(
      "The {} {} of {} {}. Renew it; new connections will fail once it expires.",
      printable(expiring.port()), expiring.is_ca() ? "CA" : "certificate",
      member_name(overview, id),
      expiring.remaining() < 0 ? "has expired" : "expires in " + format_age(expiring.remaining()));
}

// Returns a text that describes the problem and its remedy.
std::string problem_text(const OverviewResponse& overview, const Problem& problem) {
  const std::string member = member_name(overview, problem.member());
  switch (problem.kind()) {
    case Problem::NO_QUORUM:
      return "There is no quorum, so reads and writes fail. Start or reconnect the missing voters. "
             "If their data is lost, follow \"Quorum loss\" in the troubleshooting guide.";
    case Problem::NO_LEADER:
      return "There is no leader, so writes fail. If this persists, check the voters' logs and the "
             "network between them.";
    case Problem::CORRUPT:
      return fmt::format(
          "The CORRUPT alarm blocks all keys: the keys of {} differ from the leader's. Compare "
          "them with `quorate ctl endpoint hashkv --cluster`, replace the wrong member, and run "
          "`quorate ctl alarm disarm`.",
          member);
    case Problem::NOSPACE:
      return "The NOSPACE alarm blocks all puts: the store has reached its quota. Delete keys, and "
             "run `quorate ctl compaction`, or grow the disks. With --quota-backend-bytes, also "
             "run `quorate ctl alarm disarm`.";
    case Problem::QUOTA_NEARLY_USED:
      return "The store uses more than 80 % of its quota. `quorate ctl usage` shows the largest "
             "prefixes. Run `quorate ctl compaction`, grow the disks, or raise "
             "--quota-backend-bytes if it is set.";
    case Problem::NOT_STARTED:
      return fmt::format("{} was added, but has not started. Start it{}.", member,
                         is_down(overview) ? "" : ", or remove it");
    case Problem::UNREACHABLE:
      return fmt::format("{} is not responding. Check its process and its network.", member);
    case Problem::DISK_FULL:
      return fmt::format(
          "The disk of {} is full. Free up space, and the member resumes automatically.", member);
    case Problem::STOPPED:
      return fmt::format("{} has stopped its replica. See its log for the reason and the fix.",
                         member);
    case Problem::STORE_FAULTY:
      return fmt::format(
          "The store of {} is damaged, or differs from another one. Start all members. If the "
          "others form a healthy majority, the faulty member repairs itself.",
          member);
    case Problem::STORE_UNDER_REPAIR:
      return fmt::format("{} is fetching a new store. Keep the other members running.", member);
    case Problem::DISK_LOW:
      return fmt::format("The disk of {} is low on space. Grow it, or free up space.", member);
    case Problem::MEMORY_LOW:
      return fmt::format(
          "The key index of {} is outgrowing its memory budget. Compact the history, or add "
          "memory.",
          member);
    case Problem::CERTIFICATE_EXPIRING:
      return expiry_text(overview, problem.member());
    case Problem::UNREGISTERED_PEER_URL:
      return fmt::format(
          "{0} was rejected because its peer URL {1} is not registered. That server may be a copy "
          "of {0}; if so, stop it. If it is the real member, run `quorate ctl member update {2:x} "
          "--peer-urls {1}`. With TLS, it needs a certificate for this address. Without a quorum, "
          "first restart all members with this flag (comma-separated for several members): "
          "--accept-peer-url={2:x}={1}",
          member, printable(problem.peer_url()), problem.member());
    default:
      return "The server reports a problem that this version does not know. Upgrade `quorate`.";
  }
}

std::string reason_text(LeaderChange::Reason reason, const std::string& previous) {
  switch (reason) {
    case LeaderChange::STARTED:
      return "It found no leader after starting.";
    case LeaderChange::DISCONNECTED:
      return fmt::format("The connection to {} was lost.", previous);
    case LeaderChange::SILENT:
      return fmt::format("No heartbeats arrived from {}.", previous);
    case LeaderChange::HANDED_OVER:
      return fmt::format("It took over from {}, which stepped down.", previous);
    case LeaderChange::MOVED:
      return fmt::format("An operator transferred leadership from {}.", previous);
    case LeaderChange::NO_QUORUM:
      return fmt::format("No majority answered {}.", previous);
    case LeaderChange::SLOW:
      return fmt::format("The disk, network or CPU of {} was too slow.", previous);
    case LeaderChange::REMOVED:
      return fmt::format("An operator removed {}.", previous);
    default:
      return "No running member knows the reason.";
  }
}

// ---- The parts of the screen

void add_paragraph(Screen& screen, const std::string& text, Emphasis emphasis, std::size_t width) {
  screen.push_back({"", emphasis});
  const std::vector<std::string> words = absl::StrSplit(text, ' ');
  for (const std::string& word : words) {
    if (screen.back().text.size() + word.size() >= width) {
      screen.push_back({" ", emphasis});
    }
    screen.back().text += (screen.back().text.empty() ? "" : " ") + word;
  }
}

void add_health(Screen& screen, const OverviewResponse& overview, std::size_t width) {
  std::string title =
      overview.problems().empty() ? "The cluster is healthy." : "The cluster needs attention.";
  if (is_down(overview)) {
    title = fmt::format("The cluster is down: {} of {} voters {}.", overview.answering_voters(),
                        overview.voters(), overview.answering_voters() == 1 ? "answers" : "answer");
  } else if (overview.leader() != 0) {
    title += fmt::format(" {} leads term {}.", member_name(overview, overview.leader()),
                         overview.term());
  }
  screen.push_back({title, Emphasis::kBold});
  const std::string quota =
      overview.quota() > 0 ? fmt::format(" of {}", human_bytes(overview.quota())) : "";
  screen.push_back(
      {fmt::format("keys {}   revision {}   store {}{}   cluster version {}", overview.keys(),
                   overview.revision(), human_bytes(overview.store_bytes()), quota,
                   printable(overview.cluster_version())),
       Emphasis::kFaint});
  for (const Problem& problem : overview.problems()) {
    add_paragraph(screen, problem_text(overview, problem), Emphasis::kRed, width);
  }
}

Row member_row(const OverviewResponse& overview, const MemberOverview& each) {
  const std::uint64_t id = each.member().id();
  const quoratepb::MemberReport& report = each.report();
  std::string lag = "-";
  for (const MemberOverview& other : overview.members()) {
    if (other.member().id() == overview.leader() && other.report().lags().contains(id)) {
      lag = std::to_string(other.report().lags().at(id));
    }
  }
  Row row{printable(each.member().name()), hex_of_number(id)};
  if (!each.has_report()) {
    row.insert(row.end(), {"no answer", "-", "-", lag, "-", "-"});
    return row;
  }
  const char* role = each.member().islearner() ? "learner" : "follower";
  row.insert(row.end(), {id == overview.leader() ? "leader" : role, std::to_string(report.term()),
                         std::to_string(report.applied()), lag, printable(report.version()),
                         format_age(report.uptime())});
  return row;
}

void add_members(Screen& screen, const OverviewResponse& overview) {
  std::vector<Row> rows{{"MEMBER", "ID", "ROLE", "TERM", "APPLIED", "LAG", "VERSION", "UPTIME"}};
  Screen table{{"", Emphasis::kFaint}};
  for (const MemberOverview& each : overview.members()) {
    rows.push_back(member_row(overview, each));
    table.push_back({"", each.has_report() ? Emphasis::kNone : Emphasis::kRed});
  }
  for (std::size_t column = 0; column < rows.front().size(); ++column) {
    std::size_t start = 0;
    for (const ScreenLine& line : table) {
      start = std::max(start, column == 0 ? 0 : line.text.size() + 2);
    }
    for (std::size_t i = 0; i < rows.size(); ++i) {
      table[i].text = padded(table[i].text, start) + rows[i][column];
    }
  }
  screen.insert(screen.end(), table.begin(), table.end());
}

struct Chart {
  const char* name = nullptr;
  float (Sample::*value)() const = nullptr;
  std::string (*format)(double) = nullptr;
  bool sums_members = false;  // true: the sum of all members' values; false: their maximum
};
constexpr std::array kCharts{Chart{"reads/s", &Sample::reads, format_count, true},
                             Chart{"writes/s", &Sample::writes, format_count, true},
                             Chart{"read p50", &Sample::read_p50, format_latency},
                             Chart{"read p99", &Sample::read_p99, format_latency},
                             Chart{"write p50", &Sample::write_p50, format_latency},
                             Chart{"write p99", &Sample::write_p99, format_latency},
                             Chart{"disk sync p99", &Sample::sync_p99, format_latency},
                             Chart{"lag", &Sample::lag, format_entries},
                             Chart{"memory", &Sample::memory, format_bytes},
                             Chart{"store", &Sample::store, format_bytes}};

// Returns the chart's value for the whole cluster, from the samples with an age between `youngest`
// and `oldest`. Returns nullopt if there is no such sample.
std::optional<double> cluster_value(const OverviewResponse& overview, const Chart& chart,
                                    double youngest, double oldest) {
  std::optional<double> total;
  for (const MemberOverview& each : overview.members()) {
    std::optional<double> highest;
    for (const Sample& sample : each.report().samples()) {
      if (sample.age() >= youngest && sample.age() < oldest) {
        highest = std::max<double>(highest.value_or(0), (sample.*chart.value)());
      }
    }
    if (highest) {
      const double before = total.value_or(0);
      total = chart.sums_members ? before + *highest : std::max(before, *highest);
    }
  }
  return total;
}

// Returns a bar for each value. The highest value gets the full height.
std::string sparkline(const std::vector<std::optional<double>>& values) {
  constexpr std::array kBars{"▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"};
  const double peak = std::ranges::max(values).value_or(0);
  std::string bars;
  for (const std::optional<double>& value : values) {
    const double height = peak > 0 ? value.value_or(0) / peak * (kBars.size() - 1) : 0;
    bars += value ? kBars.at(static_cast<std::size_t>(std::lround(std::max(height, 0.0)))) : " ";
  }
  return bars;
}

// Adds the charts. A column covers one sample, or more if the samples would not fit otherwise.
void add_charts(Screen& screen, const OverviewResponse& overview, std::size_t width) {
  constexpr std::size_t kName = 15;
  constexpr std::size_t kNumber = 10;
  const std::size_t columns = width - kName - 2 * kNumber - 1;
  double oldest = 1;
  for (const MemberOverview& each : overview.members()) {
    const auto& samples = each.report().samples();
    oldest = std::max<double>(oldest, samples.empty() ? 0 : samples[0].age());
  }
  const auto count = static_cast<double>(columns);
  const double step = std::ceil(oldest / kSampleSeconds / count) * kSampleSeconds;
  const double span = std::min<double>(step * count, kChartSeconds);
  screen.push_back({fmt::format("{}{}{}LAST {}", padded("", kName), padded("NOW", kNumber),
                                padded("PEAK", kNumber), format_age(span)),
                    Emphasis::kFaint});
  for (const Chart& chart : kCharts) {
    std::vector<std::optional<double>> values;
    for (auto column = static_cast<int>(std::ceil(span / step)); column > 0; --column) {
      values.push_back(cluster_value(overview, chart, (column - 1) * step, column * step));
    }
    const auto cell = [&](std::optional<double> value) {
      return padded(value ? chart.format(*value) : "-", kNumber);
    };
    screen.push_back({padded(chart.name, kName) +
                      cell(cluster_value(overview, chart, 0, kSampleSeconds)) +
                      cell(std::ranges::max(values)) + sparkline(values)});
  }
}

void add_leader_changes(Screen& screen, const OverviewResponse& overview, std::size_t width) {
  screen.push_back({"LEADER CHANGES", Emphasis::kFaint});
  const auto& changes = overview.leader_changes();
  for (int i = changes.size() - 1; i >= 0; --i) {
    const std::string previous =
        i > 0 ? member_name(overview, changes[i - 1].leader()) : "the previous leader";
    add_paragraph(screen,
                  fmt::format("{} ago, {} won term {}. {}", format_age(changes[i].age()),
                              member_name(overview, changes[i].leader()), changes[i].term(),
                              reason_text(changes[i].reason(), previous)),
                  Emphasis::kNone, width);
  }
}

std::string repair_text(const std::string& kind) {
  if (kind == "store") {
    return "began to replace its store";
  }
  return kind == "replaced" ? "replaced its old identity" : "joined the cluster";
}

// Adds the repairs of all members, the newest first.
void add_repairs(Screen& screen, const OverviewResponse& overview, std::size_t width) {
  std::multimap<double, std::string> by_age;
  for (const MemberOverview& each : overview.members()) {
    for (const quoratepb::Repair& repair : each.report().repairs()) {
      by_age.emplace(repair.age(),
                     fmt::format("{} ago, {} {}. {}", format_age(repair.age()),
                                 member_name(overview, each.member().id()),
                                 repair_text(repair.kind()), printable(repair.reason())));
    }
  }
  if (!by_age.empty()) {
    screen.insert(screen.end(), {{}, {"REPAIRS", Emphasis::kFaint}});
  }
  for (const auto& [age, text] : by_age) {
    add_paragraph(screen, text, Emphasis::kNone, width);
  }
}

Screen screen_of(const OverviewResponse& overview, std::size_t width) {
  Screen screen;
  add_health(screen, overview, width);
  screen.emplace_back();
  add_members(screen, overview);
  screen.emplace_back();
  add_charts(screen, overview, width);
  screen.emplace_back();
  add_leader_changes(screen, overview, width);
  add_repairs(screen, overview, width);
  return screen;
}

// ---- The terminal

// Returns the size of the terminal, or a default size if the output is not a terminal.
winsize terminal_size() {
  winsize size{};
  if (::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_row == 0) {
    size = {24, 100, 0, 0};
  }
  size.ws_col = std::max<unsigned short>(size.ws_col, 40);  // a narrower terminal cuts the lines
  return size;
}

// FullScreen: occupies the terminal while it exists, and then restores its content.
class FullScreen {
 public:
  explicit FullScreen(const CommandOutput& output)
      : output_(output), has_keyboard_(::tcgetattr(STDIN_FILENO, &before_) == 0) {
    if (has_keyboard_) {
      termios unbuffered = before_;
      unbuffered.c_lflag &= ~static_cast<tcflag_t>(ECHO | ICANON);
      unbuffered.c_cc[VMIN] = unbuffered.c_cc[VTIME] = 0;  // read() does not wait
      ::tcsetattr(STDIN_FILENO, TCSANOW, &unbuffered);
    }
    output_.write("\x1b[?1049h\x1b[?25l\x1b[?7l");  // alternate screen, no cursor, no wrapping
  }
  ~FullScreen() {
    std::fputs("\x1b[?7h\x1b[?25h\x1b[?1049l", stdout);
    std::fflush(stdout);
    if (has_keyboard_) {
      ::tcsetattr(STDIN_FILENO, TCSANOW, &before_);
    }
  }
  FullScreen(const FullScreen&) = delete;
  FullScreen& operator=(const FullScreen&) = delete;

  // Draws as many lines as fit.
  void draw(Screen screen) const {
    constexpr std::array kEmphases{"", "\x1b[1m", "\x1b[2m", "\x1b[31m"};
    screen.resize(terminal_size().ws_row - 1U);
    screen.push_back({"Press q to quit.", Emphasis::kFaint});
    std::string text;
    for (const ScreenLine& line : screen) {
      text += text.empty() ? "\x1b[H\x1b[2K" : "\n\x1b[2K";
      text += fmt::format("{}{}\x1b[0m", kEmphases.at(static_cast<std::size_t>(line.emphasis)),
                          line.text);
    }
    output_.write(text);
  }

  // Waits until the next refresh. Returns false if the user has pressed q, or has sent a signal.
  bool wait(client::CallEventQueue& signals) const {
    constexpr int kChecks = 20;
    for (int i = 0; i < kChecks; ++i) {
      char key = 0;
      if (signals.next(std::chrono::milliseconds{100}) ||
          (has_keyboard_ && ::read(STDIN_FILENO, &key, 1) == 1 && key == 'q')) {
        return false;
      }
    }
    return true;
  }

 private:
  const CommandOutput& output_;
  termios before_{};
  const bool has_keyboard_;
};

rpc::Status fetch_overview(Context& context, OverviewResponse& overview) {
  quoratepb::OverviewRequest request;
  request.set_max_age(kChartSeconds);
  rpc::Status status = context.try_call(context.client(), "/quoratepb.Console/Overview", request,
                                        overview, CallKind::kRead);
  if (status.code == rpc::Code::kUnimplemented) {
    status.message = "this server has no console: it is not Quorate, or runs with --console=false";
  }
  return status;
}

int run_top(Context& context) {
  check_argument_count(context, 0, 0, "top command accepts no arguments");
  const EventWaiter signals;
  OverviewResponse overview;
  rpc::Status status = fetch_overview(context, overview);
  context.check(context.client(), status);
  if (context.arguments().on("once") || ::isatty(STDOUT_FILENO) == 0) {
    for (const ScreenLine& line : screen_of(overview, terminal_size().ws_col)) {
      context.output().write(line.text + "\n");
    }
    return 0;
  }
  const FullScreen terminal{context.output()};
  for (;;) {
    Screen screen = screen_of(overview, terminal_size().ws_col);
    if (!status.ok()) {
      screen.front() = {fmt::format("These figures are outdated: {}", printable(status.message)),
                        Emphasis::kRed};
    }
    terminal.draw(std::move(screen));
    if (!terminal.wait(*signals.queue())) {
      return 0;
    }
    status = fetch_overview(context, overview);
  }
}

}  // namespace

std::vector<CtlCommand> top_commands() {
  return {{"top",
           "",
           "Show a Quorate cluster's members, health and load",
           {{"once", 0, FlagKind::kBool, "false", "Print the overview once and exit"}},
           run_top,
           "`quorate top` is the same command. It refreshes the screen every two seconds. If the\n"
           "output is not a terminal, it prints the overview once. Use --endpoints to select the\n"
           "cluster, and --user if authentication is enabled.\n"}};
}

}  // namespace quorate::ctl
