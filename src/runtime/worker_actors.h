// WorkerActors: creates, connects and ends the four actors that work for the Raft driver.
#pragma once

#include <cstddef>
#include <memory>
#include <utility>

#include "runtime/driver/driver_context.h"
#include "runtime/node_storage.h"
#include "runtime/runtime_options.h"
#include "runtime/workers/applier.h"
#include "runtime/workers/disk_reader.h"
#include "runtime/workers/log_writer.h"
#include "runtime/workers/snapshotter.h"

namespace quorate {

class WorkerActors final : public DriverWorkers {
 public:
  WorkerActors(env::Env& env, const RuntimeOptions& options, NodeStorage& storage,
               DriverMailbox& driver, RuntimeObserver* observer);

  // Ends all actors. This must happen before any of them is destroyed, because they send tasks to
  // each other.
  void end();

  LogWriter& log_writer() { return *log_writer_; }
  Applier& applier() { return *applier_; }
  DiskReader& reader() { return *reader_; }

  void post_all(DriverTurn& turn) override;
  void post_to_reader(DiskReaderTask task) override { reader_->put(std::move(task)); }
  void post_to_snapshotter(SnapshotterTask task) override { snapshotter_->put(std::move(task)); }
  void interrupt_transfers(NodeId peer) override { reader_->interrupted(peer); }
  [[nodiscard]] std::size_t applier_backlog(GroupId group) const override {
    return applier_->backlog(group);
  }

 private:
  wal::SnapshotStore& snapshots_;
  std::unique_ptr<LogWriter> log_writer_;
  std::unique_ptr<Applier> applier_;
  std::unique_ptr<DiskReader> reader_;
  // Destroyed before the applier, because its tasks refer to state machines.
  std::unique_ptr<Snapshotter> snapshotter_;
};

}  // namespace quorate
