// Writes the first inputs of each target. These are encodings of real values, and the examples in
// the documentation of the formats:
//
//     build/fuzz/seeds testing/fuzz/corpus
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "quorate/raft/codec.h"
#include "runtime/applied_state.h"
#include "runtime/discovery.h"
#include "runtime/members.h"
#include "runtime/peer_messages.h"
#include "transport/frame.h"
#include "transport/handshake.h"
#include "wal/batch_builder.h"
#include "wal/format.h"
#include "wal/snapshot_store.h"
#include "wire/whole_state.h"
#include "wire/worked_example.h"

using namespace quorate;

namespace {

const Configuration kMembers{{NodeId{1}, NodeId{2}, NodeId{3}}, {NodeId{1}}, {NodeId{4}}, {}};
const SnapshotMeta kMeta{{Index{300}, Term{4}}, kMembers, Index{2}};
const LogPosition kAt{Index{300}, Term{4}};

Entry entry(EntryKind kind, const Bytes& payload) { return {Term{4}, Index{301}, kind, payload}; }
std::vector<Entry> entries() {
  return {entry(EntryKind::kCommand, Bytes::copy_of("hi")),
          entry(EntryKind::kConfiguration, kMembers.encode())};
}

// Writes each input to a numbered file in the folder of its target.
class Corpus {
 public:
  explicit Corpus(std::filesystem::path top) : top_(std::move(top)) {}

  void add(const std::string& target, std::string_view bytes) {
    std::filesystem::create_directories(top_ / target);
    std::ofstream file{top_ / target / ("seed-" + std::to_string(++count_)), std::ios::binary};
    file.write(bytes.data(), static_cast<std::streamsize>(bytes.size()));
  }

 private:
  std::filesystem::path top_;
  int count_ = 0;
};

template <std::size_t... Is>
std::vector<Message> one_of_each(std::index_sequence<Is...> /*all*/) {
  return {Message{NodeId{1}, NodeId{2}, Term{4}, std::variant_alternative_t<Is, MessageBody>{}}...};
}

std::vector<Message> messages() {
  auto all = one_of_each(std::make_index_sequence<std::variant_size_v<MessageBody>>{});
  for (Message& message : all) {
    if (auto* append = std::get_if<Append>(&message.body)) {
      append->prev = kAt;
      append->entries = entries();
    } else if (auto* rejected = std::get_if<AppendRejected>(&message.body)) {
      rejected->runs = {{Index{200}, Term{3}}, {Index{9}, Term{1}}};
    } else if (auto* install = std::get_if<InstallSnapshot>(&message.body)) {
      install->snapshot = kMeta;
    }
  }
  return all;
}

std::string manifest() {
  return wal::Manifest{GroupId{7}, kMeta, {{"a", 3, 0x1234}, {"b.sst", 70000, 0xffff}}}.encode();
}

void add_wire(Corpus& corpus) {
  corpus.add("message", wire::testing::worked_example("docs/formats/message.md").text());
  corpus.add("state", wire::testing::worked_example("docs/formats/state.md").text());
  for (const Message& message : messages()) {
    std::string out;
    raft::encode(message, out);
    corpus.add("message", out);
  }
  for (const Entry& one : entries()) {
    std::string out;
    raft::encode(one, out);
    corpus.add("entry", out);
  }
  wire::PersistentState state{{Term{4}, NodeId{1}}, kMeta, kAt, entries()};
  state.entries[1].index = state.entries[0].index.next();
  std::string out;
  wire::encode(state, out);
  corpus.add("state", out);
}

void add_net(Corpus& corpus) {
  const auto frame = wire::testing::worked_example("docs/formats/frame.md");
  corpus.add("frame", frame.text());
  corpus.add("frame", std::string{frame.text()} + std::string{frame.text()});
  corpus.add("handshake", wire::testing::worked_example("docs/formats/handshake.md").text());
  corpus.add("handshake",
             net::encode(net::HandshakeRefusal{net::RefusalReason::kNotAdmitted, "not you"}));
}

void add_node(Corpus& corpus) {
  FrameBodyBuilder bundle;
  std::uint64_t group = 0;
  for (const Message& message : messages()) {
    bundle.add(GroupId{++group}, message);
    if (std::holds_alternative<InstallSnapshot>(message.body)) {
      corpus.add("bundle",
                 encode(SnapshotOffer{GroupId{7}, message, Bytes::copy_of(manifest())}).text());
    }
  }
  corpus.add("bundle", bundle.take().text());
  const SnapshotName name{GroupId{7}, kAt};
  corpus.add("bundle", encode(SnapshotPieceRequest{name, 1, 2, 3}).text());
  corpus.add("bundle", encode(SnapshotPiece{name, 1, 2, Bytes::copy_of("piece")}).text());
  corpus.add("bundle", encode(SnapshotGone{name}).text());
  corpus.add("bundle", encode(LostEntryRequest{GroupId{7}, kAt, Term{5}}).text());
  corpus.add("bundle", encode(EntryFound{GroupId{7}, entries()[0]}).text());
  corpus.add("bundle",
             encode(EntryMissing{GroupId{7}, kAt, EntryMissing::Why::kLacking, Term{5}}).text());
  corpus.add("bundle", encode(SnapshotOfferRequest{GroupId{7}, Index{300}, Term{4}}).text());
  corpus.add("position", encode_applied_state(kMeta));
  Members members;
  members.set({NodeId{1}, {"a", 2379}, false});
  members.set({NodeId{4}, {"10.0.0.4", 65535}, true});
  corpus.add("members", members.encode().text());
  corpus.add("census", encode_discovery_request(GroupId{7}));
  corpus.add("census",
             encode(DiscoveryReport{
                 ClusterId{9}, NodeId{1}, Index{300}, true, kMembers, {NodeId{1}, NodeId{2}}}));
  corpus.add("census", encode(DiscoveryReport{ClusterId{9}, NodeId{1}, {}, false, {}, {}}));
  corpus.add("peers", "quorate peers 1\n2 ab\n3 1234567890abcdef\n0\n");
}

void add_control(Corpus& corpus) {
  wal::BatchBuilder batch;
  const std::vector<Entry> run{entry(EntryKind::kCommand, Bytes::copy_of("hi"))};
  batch.add(wal::RecordKind::kHardState, GroupId{7}, Index{1}, Term{4});
  batch.add(wal::RecordKind::kInstall, GroupId{7}, kMeta);
  batch.add(wal::RecordKind::kEntries, GroupId{7}, Term{4}, run);
  wal::BatchHead head;
  head.sequence = 9;
  head.offset = wal::kFirstBatch;
  batch.finish(head, 0x1235);
  corpus.add("wal_control", batch.control());
  const auto example = wire::testing::worked_example("docs/formats/wal.md");
  corpus.add("wal_control", example.text().substr(0, 112));
}

void add_wal(Corpus& corpus) {
  add_control(corpus);
  corpus.add("manifest", manifest());
  corpus.add("identity",
             "quorate directory, version 1\ncluster 7\nnode 3\nincarnation 99\nchecksum 0\n");
  const std::string pages = wal::encode(
      wal::SegmentHeader{{ClusterId{7}, NodeId{3}, Incarnation{11}}, 2, 9, 8, 7, 16384});
  corpus.add("wal_header", pages.substr(0, 80) + pages.substr(wal::kPage, 80));
  // Edits of the log (damaged_log.h): none; a lost sector; a truncated segment; a lost segment;
  // changed bytes; a changed kind, index and count of a record; two edits; an empty segment.
  using std::string_view_literals::operator""sv;
  for (const std::string_view edits :
       {""sv, "\1\0\0\x21\0"sv, "\3\1\0\x30\0"sv, "\3\2\0\0\xff"sv, "\0\0\x10\x21\4rot!"sv,
        "\2\2\x50\0\1\4"sv, "\2\2\x38\0\x4zzzz"sv, "\2\3\x5c\0\1\xff"sv,
        "\1\0\0\x22\0\2\4\x40\0\2\xff\xff"sv, "\3\0\x10\0\0"sv}) {
    corpus.add("wal_recovery", edits);
  }
}

void add_clients(Corpus& corpus) {
  using std::string_view_literals::operator""sv;
  corpus.add("grpc_frame", "\0\0\0\0\2hi\0\0\0\0\0"sv);
  corpus.add("grpc_frame", "\1\0\0\0\2hi"sv);
  corpus.add("http1",
             "GET /health?x=1 HTTP/1.1\r\nHost: a\r\n\r\n\r\nPOST /v3/kv/put HTTP/1.1\r\n"
             "host:a\r\nContent-Length: 5\r\n\r\nhelloGET http://a/b HTTP/1.0\r\n\r\n");
  corpus.add("http1",
             "POST / HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nConnection: close, x\r\n"
             "Transfer-Encoding: chunked\r\n\r\n3;a=b\r\nabc\r\n0\r\nc: d\r\n\r\n");
  corpus.add("json",
             R"({"compare":[{"key":"YQ==","target":"VERSION","result":1,"version":"2"}],)"
             R"("success":[{"request_put":{"key":"aw==","value":"MQ=="}},{"requestTxn":{}}]})");
  corpus.add("json", R"({"x":[null,true,-1.5e+3,"\u00e9\n",{}]} {"failure":[]})");
  // A handshake of TLS 1.2 and of TLS 1.3, and a message in each direction.
  corpus.add("tls", "\0\0\xff\1\xff\0\xff\1\xff\6\2hi\0\7\7\2ho\1\7"sv);
  corpus.add("tls", "\1\0\xff\1\xff\0\xff\6\2hi\0\7\7\2ho\1\7"sv);
  corpus.add("typed", "\x81\2\7"sv);  // a struct with one field, which is a variant
  // docs/kv.md: put a=1.
  corpus.add("kv_command", "\1\0\0\0\0\1a\0011\7\1\0\0"sv);
}

}  // namespace

int main(int argc, char** argv) {
  const std::span arguments{argv, static_cast<std::size_t>(argc)};
  if (arguments.size() != 2) {
    std::fputs("usage: seeds FOLDER\n", stderr);
    return 2;
  }
  Corpus corpus{arguments[1]};
  add_wire(corpus);
  add_net(corpus);
  add_node(corpus);
  add_wal(corpus);
  add_clients(corpus);
  return 0;
}
