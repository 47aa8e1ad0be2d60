// PackedProducers stores producers in about 15 bytes each, without losing anything of their entries.
//
// That size is for a producer with one batch, and the budget is charged by the packed size. Snapshots, compaction and
// DescribeProducers include packed producers.
//
// A replay puts producers here that do not fit into the budget and are not known to be idle. An access decodes one
// block of neighboring ids. Blocks never change, so a copy shares them and may go to another thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "storage/producer/producer_entry.h"

namespace pelton::storage {

class PackedProducers {
 public:
  static constexpr size_t kMaxBlockSize = 32;

  [[nodiscard]] bool empty() const { return generations_.empty(); }
  [[nodiscard]] size_t size() const;
  // This is an estimate of the allocated memory.
  [[nodiscard]] size_t bytes() const;
  // Returns whether a producer may have had a transaction marker.
  [[nodiscard]] bool has_markers() const;

  [[nodiscard]] std::optional<ProducerEntry> find(int64_t id) const;
  template <class Visit>
  void for_each(const Visit& visit) const {
    for (const Generation& generation : generations_) {
      for (const auto& [last_id, block] : generation.blocks) {
        for (const StoredProducer& producer : decode(*block)) visit(producer.id, producer.entry);
      }
    }
  }

  // The id must be new, and the producer must have no open transaction.
  void add(const StoredProducer& producer);
  // Removes the producer, if it is there.
  std::optional<ProducerEntry> take(int64_t id);

  // These three need a producer. The oldest producers were last written no later than oldest_written_ms(), and
  // drop_oldest() removes one block of them.
  [[nodiscard]] int64_t oldest_written_ms() const { return generations_.front().last_ms; }
  void drop_oldest();
  // Removes any one producer. The result has no time.
  StoredProducer take_any();

 private:
  using Block = std::vector<uint8_t>;
  using Blocks = std::map<int64_t, std::shared_ptr<const Block>>;  // The key is the highest id of the block.

  // The producers of one retry window share one time, so that a long replay does not keep its first producers.
  struct Generation {
    Blocks blocks;
    int64_t first_ms = 0;
    int64_t last_ms = 0;
    size_t size = 0;
    size_t bytes = 0;
    bool has_markers = false;

    // These two keep the counts. A block has producers in the order of their ids, and an empty one is not inserted.
    void insert(std::span<const StoredProducer> producers);
    std::vector<StoredProducer> extract(Blocks::iterator block);
  };

  static Block encode(std::span<const StoredProducer> producers);
  static std::vector<StoredProducer> decode(const Block& block);
  void drop_empty_generations();

  std::vector<Generation> generations_;  // The oldest is the first, and none is empty.
};

}  // namespace pelton::storage
