// The file system through which RocksDB reads its tables. It adds reads that never wait for the
// disk, which RocksDB's own file system lacks.
#pragma once

#include <rocksdb/file_system.h>
#include <rocksdb/options.h>

#include <memory>

namespace quorate::kv {

// Returns a file system that reads tables itself, and passes all other calls to `base`.
std::shared_ptr<rocksdb::FileSystem> with_table_files(
    const std::shared_ptr<rocksdb::FileSystem>& base);

// Returns options with which a read fails if it needs a table that is not open, or a block that is
// in neither RocksDB's cache nor the page cache. In the second case, the kernel begins to read the
// block, so that a caller can request several blocks before it waits for the first one.
rocksdb::ReadOptions without_waiting(rocksdb::ReadOptions options);

}  // namespace quorate::kv
