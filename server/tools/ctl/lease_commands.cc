// The commands `lease grant`, `revoke`, `timetolive`, `list` and `keep-alive`.
#include <fmt/format.h>

#include <absl/strings/str_join.h>
#include <iostream>

#include "server/proto/lease.pb.h"
#include "server/tools/ctl/ctl_commands.h"
#include "server/tools/ctl/event_waiter.h"
#include "server/tools/ctl/response_views.h"
#include "server/tools/ctl/text_helpers.h"

namespace quorate::ctl {
namespace {

namespace pb = etcdserverpb;

std::string lease_name(std::int64_t lease) { return fmt::format("{:016x}", lease); }

int run_grant(Context& context) {
  check_argument_count(context, 1, 1, "lease grant command needs TTL argument");
  const auto seconds = parse_signed(context.words()[0], 10);
  if (!seconds) {
    throw CommandError{kExitBadArguments, fmt::format("bad TTL ({})", seconds.error().message)};
  }
  pb::LeaseGrantRequest request;
  request.set_ttl(seconds.value());
  pb::LeaseGrantResponse answer;
  const rpc::Status status = context.try_call(context.client(), "/etcdserverpb.Lease/LeaseGrant",
                                              request, answer, CallKind::kWrite);
  if (!status.ok()) {
    throw CommandError{kExitError, fmt::format("failed to grant lease ({})", status.message)};
  }
  context.output().show({&answer,
                         [&] {
                           return fmt::format("lease {} granted with TTL({}s)\n",
                                              lease_name(answer.id()), answer.ttl());
                         },
                         [&] {
                           return header_fields(answer.header()) + field("ID", answer.id()) +
                                  field("TTL", answer.ttl());
                         },
                         [&] {
                           return fmt::format("{{{},\"ID\":{},\"TTL\":{},\"Error\":{}}}",
                                              json_header_members(answer.header()), answer.id(),
                                              answer.ttl(), json_text(answer.error()));
                         },
                         {}});
  return 0;
}

int run_revoke(Context& context) {
  check_argument_count(context, 1, 1, "lease revoke command needs 1 argument");
  const std::int64_t lease = parse_lease_id(context.words()[0]);
  pb::LeaseRevokeRequest request;
  request.set_id(lease);
  pb::LeaseRevokeResponse answer;
  const rpc::Status status = context.try_call(context.client(), "/etcdserverpb.Lease/LeaseRevoke",
                                              request, answer, CallKind::kWrite);
  if (!status.ok()) {
    throw CommandError{kExitError, fmt::format("failed to revoke lease ({})", status.message)};
  }
  context.output().show(done_view(answer, fmt::format("lease {} revoked\n", lease_name(lease))));
  return 0;
}

std::string remaining_text(const pb::LeaseTimeToLiveResponse& answer, bool with_keys) {
  if (answer.grantedttl() == 0 && answer.ttl() == -1) {
    return fmt::format("lease {} already expired\n", lease_name(answer.id()));
  }
  std::string out = fmt::format("lease {} granted with TTL({}s), remaining({}s)",
                                lease_name(answer.id()), answer.grantedttl(), answer.ttl());
  if (with_keys) {
    out += fmt::format(", attached keys([{}])", absl::StrJoin(answer.keys(), " "));
  }
  return out + "\n";
}

std::string remaining_fields(const pb::LeaseTimeToLiveResponse& answer) {
  std::string out = header_fields(answer.header()) + field("ID", answer.id()) +
                    field("TTL", answer.ttl()) + field("GrantedTTL", answer.grantedttl());
  for (const std::string& key : answer.keys()) {
    out += field_text("Key", key);
  }
  return out;
}

std::string remaining_json(const pb::LeaseTimeToLiveResponse& answer) {
  // Uses json_of() only for the keys, because etcdctl prints the other fields with other names.
  pb::LeaseTimeToLiveResponse keys;
  *keys.mutable_keys() = answer.keys();
  const std::string own = json_of(keys);
  return fmt::format("{{{},\"id\":{},\"ttl\":{},\"granted-ttl\":{},{}",
                     json_header_members(answer.header()), answer.id(), answer.ttl(),
                     answer.grantedttl(), answer.keys().empty() ? "\"keys\":null}" : own.substr(1));
}

int run_timetolive(Context& context) {
  check_argument_count(context, 1, 1, "lease timetolive command needs lease ID as argument");
  pb::LeaseTimeToLiveRequest request;
  request.set_id(parse_lease_id(context.words()[0]));
  request.set_keys(context.arguments().on("keys"));
  pb::LeaseTimeToLiveResponse answer;
  context.check(context.client(),
                context.try_call(context.client(), "/etcdserverpb.Lease/LeaseTimeToLive", request,
                                 answer, CallKind::kRead),
                kExitBadConnection);
  context.output().show({&answer,
                         [&] { return remaining_text(answer, request.keys()); },
                         [&] { return remaining_fields(answer); },
                         [&] { return remaining_json(answer); },
                         {}});
  return 0;
}

int run_lease_list(Context& context) {
  const auto answer = context.call<pb::LeaseLeasesResponse>(
      "/etcdserverpb.Lease/LeaseLeases", pb::LeaseLeasesRequest{}, CallKind::kRead);
  context.output().show({&answer,
                         [&] {
                           std::string out = fmt::format("found {} leases\n", answer.leases_size());
                           for (const auto& lease : answer.leases()) {
                             out += lease_name(lease.id()) + "\n";
                           }
                           return out;
                         },
                         [&] {
                           std::string out = header_fields(answer.header());
                           for (const auto& lease : answer.leases()) {
                             out += field("ID", lease.id());
                           }
                           return out;
                         },
                         [&] {
                           std::string leases;
                           for (const auto& lease : answer.leases()) {
                             leases += (leases.empty() ? "" : ",");
                             leases += fmt::format("{{\"id\":{}}}", lease.id());
                           }
                           return fmt::format("{{{},\"leases\":[{}]}}",
                                              json_header_members(answer.header()), leases);
                         },
                         {}});
  return 0;
}

int run_keep_alive(Context& context) {
  check_argument_count(context, 1, 1, "lease keep-alive command needs lease ID as argument");
  const std::int64_t lease = parse_lease_id(context.words()[0]);
  const bool is_once = context.arguments().on("once");
  const CommandOutput& output = context.output();
  EventWaiter waiter;
  LeaseKeeper keeper{
      context, waiter.queue(), lease, [&](const pb::ResponseHeader& header, std::int64_t ttl) {
        output.show({&header,
                     [&] {
                       return fmt::format("lease {} keepalived with TTL({})\n", lease_name(lease),
                                          ttl);
                     },
                     [&] { return header_fields(header) + field("ID", lease) + field("TTL", ttl); },
                     [&] {
                       return fmt::format("{{{},\"ID\":{},\"TTL\":{}}}",
                                          json_header_members(header), lease, ttl);
                     },
                     {}});
        if (is_once) {
          waiter.queue()->wake_up(SIGTERM);
        }
      }};
  client::CallEvent news;
  for (;;) {
    const EventWaiter::WaitResult came = waiter.next(news, &keeper);
    if (came == EventWaiter::WaitResult::kSignal) {
      return 0;
    }
    if (came == EventWaiter::WaitResult::kExpired) {
      break;
    }
  }
  context.print_connection_error(context.client());
  if (is_once) {
    throw CommandError{kExitBadConnection, "etcdserver: requested lease not found"};
  }
  output.write(fmt::format("lease {} expired or revoked.\n", lease_name(lease)));
  return 0;
}

}  // namespace

std::int64_t parse_lease_id(const std::string& word) {
  const auto lease = parse_signed(word, 16);
  if (!lease) {
    throw CommandError{kExitBadArguments, fmt::format("bad lease ID arg ({}), expecting ID in Hex",
                                                      lease.error().message)};
  }
  return lease.value();
}

std::vector<CtlCommand> lease_commands() {
  return {{"lease grant", "<ttl>", "Grant a lease with a TTL in seconds", {}, run_grant},
          {"lease revoke", "<lease>", "Revoke a lease, and delete its keys", {}, run_revoke},
          {"lease timetolive",
           "<lease>",
           "Print the remaining TTL of a lease",
           {{"keys", 0, FlagKind::kBool, "false", "Also print the keys that are attached to it"}},
           run_timetolive},
          {"lease list", "", "List the leases", {}, run_lease_list},
          {"lease keep-alive",
           "<lease>",
           "Keep a lease alive until a signal arrives",
           {{"once", 0, FlagKind::kBool, "false", "Renew the lease once, and exit"}},
           run_keep_alive}};
}

}  // namespace quorate::ctl
