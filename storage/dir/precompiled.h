// The headers that most folders of storage/ include, compiled once for all of them. No source may rely on this list.
#include <algorithm>
#include <ranges>

#include "reactor/base/log.h"
#include "storage/file/lookup_files.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/write/append_queue.h"
#include "storage/log/write/sync_queue.h"
