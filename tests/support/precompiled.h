// The headers that most unit tests include, compiled once for all of them. No source may rely on this list.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <boost/unordered/unordered_flat_map.hpp>
#include <filesystem>
#include <fstream>
#include <ranges>
#include <thread>

#include "proto/messages/frame.h"
#include "proto/records/batch.h"
#include "reactor/base/log.h"
#include "reactor/core/shard.h"
