// The commands `member add`, `remove`, `update`, `promote`, `list`, and `move-leader`.
#include <fmt/format.h>

#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>
#include <array>
#include <cstdio>

#include "base/text.h"
#include "server/proto/cluster.pb.h"
#include "server/proto/maintenance.pb.h"
#include "server/tools/ctl/ctl_commands.h"
#include "server/tools/ctl/key_requests.h"
#include "server/tools/ctl/response_views.h"
#include "server/tools/ctl/text_helpers.h"

namespace quorate::ctl {
namespace {

namespace pb = etcdserverpb;

// Returns the id in hexadecimal, with leading spaces up to 16 characters.
std::string wide_id(std::uint64_t id) {
  const std::string text = hex_of_number(id);
  return std::string(16 - text.size(), ' ') + text;
}

std::vector<Row> rows_of(const pb::MemberListResponse& answer) {
  std::vector<Row> rows;
  for (const pb::Member& member : answer.members()) {
    rows.push_back({hex_of_number(member.id()), member.name().empty() ? "unstarted" : "started",
                    member.name(), absl::StrJoin(member.peerurls(), ","),
                    absl::StrJoin(member.clienturls(), ","),
                    member.islearner() ? "true" : "false"});
  }
  return rows;
}

std::string fields_of_members(const pb::MemberListResponse& answer) {
  std::string out = header_fields(answer.header());
  for (const pb::Member& member : answer.members()) {
    out += field("ID", member.id()) + field_text("Name", member.name());
    for (const std::string& url : member.peerurls()) {
      out += field_text("PeerURL", url);
    }
    for (const std::string& url : member.clienturls()) {
      out += field_text("ClientURL", url);
    }
    out += field("IsLearner", member.islearner()) + "\n";
  }
  return out;
}

pb::MemberListResponse members_of(Context& context, bool is_linearizable = true) {
  pb::MemberListRequest request;
  request.set_linearizable(is_linearizable);
  return context.call<pb::MemberListResponse>("/etcdserverpb.Cluster/MemberList", request,
                                              CallKind::kRead);
}

int run_member_list(Context& context) {
  const auto answer = members_of(context, !is_serializable(context.arguments()));
  context.output().show({&answer,
                         [&] { return comma_lines(rows_of(answer)); },
                         [&] { return fields_of_members(answer); },
                         {},
                         [&] {
                           return table_of(
                               {"ID", "Status", "Name", "Peer Addrs", "Client Addrs", "Is Learner"},
                               rows_of(answer));
                         }});
  return 0;
}

std::vector<std::string> peer_urls_of(const Context& context) {
  const std::string& urls = context.arguments().text("peer-urls");
  if (urls.empty()) {
    throw CommandError{kExitBadArguments, "member peer urls not provided"};
  }
  return absl::StrSplit(urls, ',');
}

// Returns the environment variables with which the new member must be started.
std::string settings_of(const pb::MemberAddResponse& answer, const std::string& name) {
  std::vector<std::string> cluster;
  for (const pb::Member& member : answer.members()) {
    const std::string& known = member.id() == answer.member().id() ? name : member.name();
    for (const std::string& url : member.peerurls()) {
      cluster.push_back(fmt::format("{}={}", known, url));
    }
  }
  const std::vector<std::string> own{answer.member().peerurls().begin(),
                                     answer.member().peerurls().end()};
  return fmt::format(
      "\n"
      "ETCD_NAME={}\n"
      "ETCD_INITIAL_CLUSTER={}\n"
      "ETCD_INITIAL_ADVERTISE_PEER_URLS={}\n"
      "ETCD_INITIAL_CLUSTER_STATE=\"existing\"\n",
      in_quotes(name), in_quotes(absl::StrJoin(cluster, ",")), in_quotes(absl::StrJoin(own, ",")));
}

int run_member_add(Context& context) {
  if (context.words().empty()) {
    throw CommandError{kExitBadArguments, "member name not provided"};
  }
  check_argument_count(context, 1, 1, "too many arguments");
  pb::MemberAddRequest request;
  for (const std::string& url : peer_urls_of(context)) {
    request.add_peerurls(url);
  }
  request.set_islearner(context.arguments().on("learner"));
  const auto answer = context.call<pb::MemberAddResponse>("/etcdserverpb.Cluster/MemberAdd",
                                                          request, CallKind::kWrite);
  context.output().show(done_view(
      answer, fmt::format("Member {} added to cluster {}\n", wide_id(answer.member().id()),
                          wide_id(answer.header().cluster_id()))));
  if (context.output().format == Format::kSimple) {
    context.output().write(settings_of(answer, context.words()[0]));
  }
  return 0;
}

// Sends a request that changes a member. `done` is a part of the output, such as "removed from".
template <class Answer>
int change_member(Context& context, const char* path, const google::protobuf::Message& request,
                  std::uint64_t member, const char* done) {
  const auto answer = context.call<Answer>(path, request, CallKind::kWrite);
  context.output().show(
      done_view(answer, fmt::format("Member {} {} cluster {}\n", wide_id(member), done,
                                    wide_id(answer.header().cluster_id()))));
  return 0;
}

int run_member_remove(Context& context) {
  check_argument_count(context, 1, 1, "member ID is not provided");
  pb::MemberRemoveRequest request;
  request.set_id(parse_member_id(context.words()[0]));
  return change_member<pb::MemberRemoveResponse>(context, "/etcdserverpb.Cluster/MemberRemove",
                                                 request, request.id(), "removed from");
}

int run_member_update(Context& context) {
  check_argument_count(context, 1, 1, "member ID is not provided");
  pb::MemberUpdateRequest request;
  request.set_id(parse_member_id(context.words()[0]));
  for (const std::string& url : peer_urls_of(context)) {
    request.add_peerurls(url);
  }
  return change_member<pb::MemberUpdateResponse>(context, "/etcdserverpb.Cluster/MemberUpdate",
                                                 request, request.id(), "updated in");
}

int run_member_promote(Context& context) {
  check_argument_count(context, 1, 1, "member ID is not provided");
  pb::MemberPromoteRequest request;
  request.set_id(parse_member_id(context.words()[0]));
  return change_member<pb::MemberPromoteResponse>(context, "/etcdserverpb.Cluster/MemberPromote",
                                                  request, request.id(), "promoted in");
}

int run_move_leader(Context& context) {
  check_argument_count(context, 1, 1, "move-leader command needs 1 argument");
  const auto target = parse_unsigned(context.words()[0], 16);
  if (!target) {
    throw CommandError{kExitBadArguments, target.error().message};
  }
  for (const std::string& endpoint : context.endpoints()) {
    const auto client = context.client_of(endpoint);
    pb::StatusResponse status;
    context.check(*client, context.log_in_and_call(*client, "/etcdserverpb.Maintenance/Status",
                                                   pb::StatusRequest{}, status, CallKind::kRead));
    if (status.leader() != status.header().member_id()) {
      continue;
    }
    pb::MoveLeaderRequest request;
    request.set_targetid(target.value());
    pb::MoveLeaderResponse answer;
    context.check(*client, context.log_in_and_call(*client, "/etcdserverpb.Maintenance/MoveLeader",
                                                   request, answer, CallKind::kWrite));
    context.output().show(done_view(
        answer, fmt::format("Leadership transferred from {} to {}\n",
                            hex_of_number(status.leader()), hex_of_number(target.value()))));
    return 0;
  }
  throw CommandError{kExitBadArguments, fmt::format("no leader endpoint given at [{}]",
                                                    absl::StrJoin(context.endpoints(), " "))};
}

}  // namespace

std::uint64_t parse_member_id(const std::string& word) {
  const auto member = parse_unsigned(word, 16);
  if (!member) {
    throw CommandError{kExitBadArguments, fmt::format("bad member ID arg ({}), expecting ID in Hex",
                                                      member.error().message)};
  }
  return member.value();
}

std::vector<std::string> selected_endpoints(Context& context) {
  if (!context.arguments().on("cluster")) {
    return context.endpoints();
  }
  std::vector<std::string> all;
  const auto answer = members_of(context);
  for (const pb::Member& member : answer.members()) {
    all.insert(all.end(), member.clienturls().begin(), member.clienturls().end());
  }
  return all;
}

std::vector<CtlCommand> member_commands() {
  const Flag peer_urls{"peer-urls", 0, FlagKind::kText, "",
                       "The member's peer URLs, comma-separated"};
  return {{"member list",
           "",
           "List the members",
           {{"consistency", 0, FlagKind::kText, "l", "Linearizable (l) or serializable (s)"}},
           run_member_list},
          {"member add",
           "<name>",
           "Add a member",
           {peer_urls,
            {"learner", 0, FlagKind::kBool, "false", "Add it as a learner, which does not vote"}},
           run_member_add,
           "Prints the environment variables with which the new member has to be started.\n"},
          {"member remove", "<member>", "Remove a member permanently", {}, run_member_remove},
          {"member update",
           "<member>",
           "Change the peer URLs of a member",
           {peer_urls},
           run_member_update},
          {"member promote", "<member>", "Make a learner a voter", {}, run_member_promote},
          {"move-leader",
           "<member>",
           "Transfer leadership to another member",
           {},
           run_move_leader,
           "--endpoints must contain the leader.\n"}};
}

}  // namespace quorate::ctl
