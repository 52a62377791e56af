#include "runtime/worker_actors.h"

namespace quorate {

WorkerActors::WorkerActors(env::Env& env, const RuntimeOptions& options, NodeStorage& storage,
                           DriverMailbox& driver, RuntimeObserver* observer)
    : snapshots_(*storage.snapshots) {
  reader_ = std::make_unique<DiskReader>(env, *storage.wal, snapshots_, driver, observer);
  snapshotter_ = std::make_unique<Snapshotter>(env, snapshots_, options.snapshots.bytes_per_second,
                                               driver, observer);
  applier_ = std::make_unique<Applier>(env, snapshots_, options.snapshots, options.hashes, driver,
                                       observer, options.apply_threads);
  log_writer_ = std::make_unique<LogWriter>(
      env, *storage.wal, driver, [this] { reader_->put({GroupId{}, MaintainLog{}}); },
      options.core.election_timeout, observer);
  applier_->set_snapshotter([this](SnapshotterTask task) { snapshotter_->put(std::move(task)); });
  snapshotter_->set_applier([this](ApplierTask task) { applier_->put(std::move(task)); });
  if (options.is_witness) {
    snapshotter_->become_witness();
  }
}

void WorkerActors::end() {
  snapshots_.end();  // interrupts snapshots that are being read or written
  applier_->end();
  snapshotter_->end();
  reader_->end();
  log_writer_->end();
}

void WorkerActors::post_all(DriverTurn& turn) {
  log_writer_->put_all(turn.writes);
  applier_->put_all(turn.applier);
  log_writer_->repair_all(turn.repairs);
  reader_->put_all(turn.reader);
  snapshotter_->put_all(turn.snapshots);
}

}  // namespace quorate
