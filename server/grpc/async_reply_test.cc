#include "server/grpc/async_reply.h"

#include <gtest/gtest.h>

#include <array>
#include <vector>

#include "base/assert.h"
#include "server/grpc/call.h"
#include "server/grpc/router.h"

namespace quorate::rpc {
namespace {

struct Kept final : ReplyMailbox {
  void put(ReplyTask task) override { tasks.push_back(std::move(task)); }
  std::vector<ReplyTask> tasks;
};

struct Listening final : ReplyReceiver {
  void on_reply(ReplyPart part) override { words.push_back(std::move(part)); }
  std::vector<ReplyPart> words;
};

TEST(Reply, TheCallReceivesThePartsInOrderWhenItsActorRunsTheTasks) {
  const auto mailbox = std::make_shared<Kept>();
  const auto channel = std::make_shared<ReplyChannel>();
  Listening caller;
  channel->receiver = &caller;
  const Reply reply{channel, mailbox};
  reply.send(Bytes::copy_of("abc"));
  reply.finish({Code::kNotFound, "gone"});
  EXPECT_EQ(reply.unsent_bytes(), 3U);
  for (ReplyTask& task : mailbox->tasks) {
    deliver(std::move(task));
  }
  EXPECT_EQ(reply.unsent_bytes(), 0U);
  ASSERT_EQ(caller.words.size(), 2U);
  EXPECT_EQ(std::get<Message>(caller.words[0]).bytes.text(), "abc");
  EXPECT_EQ(describe(std::get<Status>(caller.words[1])), "NotFound: gone");
}

TEST(Reply, PartsSentAfterTheCallIsOverAreDropped) {
  const auto mailbox = std::make_shared<Kept>();
  const auto channel = std::make_shared<ReplyChannel>();
  const Reply reply{channel, mailbox};
  channel->over = true;
  reply.send(Bytes::copy_of("late"));
  EXPECT_TRUE(reply.over());
  deliver(std::move(mailbox->tasks[0]));
  EXPECT_EQ(reply.unsent_bytes(), 0U);
}

TEST(Reply, AResponseThatHasOutgrownItsPermitWaitsAgain) {
  const auto mailbox = std::make_shared<Kept>();
  const Reply reply{std::make_shared<ReplyChannel>(), mailbox};
  MemoryQueue& queue = mailbox->memory().responses(80'000);
  const std::size_t half = mailbox->memory().limits().ordinary_memory / 2;
  Permit permit = queue.try_acquire({}, 80'000);
  const std::array others{queue.try_acquire({1}, half), queue.try_acquire({2}, half - 80'000)};
  EXPECT_TRUE(reply.try_reserve(90'000, permit));
  EXPECT_EQ(permit->bytes(), 90'000U);
  EXPECT_FALSE(reply.try_reserve(110'000, permit));
  EXPECT_FALSE(permit);
}

TEST(Router, FindsMethodsAndPagesByTheirExactPaths) {
  Router router;
  router.add({"/etcdserverpb.Watch/Watch", [](Call&) { return nullptr; }});
  router.add_page("/health", [](const PageRequest&, const Reply&) {});
  ASSERT_NE(router.find("/etcdserverpb.Watch/Watch"), nullptr);
  EXPECT_TRUE(router.find("/etcdserverpb.Watch/Watch")->server_streams);
  EXPECT_EQ(router.find("/etcdserverpb.Watch/Wat"), nullptr);
  EXPECT_NE(router.find_page("/health"), nullptr);
  EXPECT_EQ(router.find_page("/health/"), nullptr);
  EXPECT_THROW(router.add({"/etcdserverpb.Watch/Watch", [](Call&) { return nullptr; }}),
               AssertionFailed);
}

}  // namespace
}  // namespace quorate::rpc
