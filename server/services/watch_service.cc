#include "server/services/services.h"

#include <memory>

namespace quorate::server {
namespace {

class WatchStream final : public rpc::StreamHandler<pb::WatchRequest, pb::WatchResponse> {
 public:
  WatchStream(rpc::Call& call, WatchHub& hub, Tokens& tokens)
      : StreamHandler(call),
        hub_(hub),
        tokens_(tokens),
        metadata_(call.metadata()),
        id_(hub.open(call.reply())) {}
  ~WatchStream() override { hub_.close(id_); }

  void on_request(const pb::WatchRequest& request) override {
    hub_.handle_request(id_, tokens_.identify(metadata_), request, call().reply());
  }
  void on_half_close() override { hub_.half_close(id_); }

 private:
  WatchHub& hub_;
  Tokens& tokens_;
  rpc::Metadata metadata_;
  WatchStreamId id_;
};

}  // namespace

void add_watch_service(rpc::Router& router, ServiceContext& context, WatchHub& hub) {
  router.add({"/etcdserverpb.Watch/Watch",
              [&context, &hub](rpc::Call& call) -> std::unique_ptr<rpc::Handler> {
                return std::make_unique<WatchStream>(call, hub, context.tokens);
              }});
}

}  // namespace quorate::server
