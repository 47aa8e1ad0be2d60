#include "storage/journal/journal_ring.h"

#include <algorithm>
#include <cerrno>
#include <limits>
#include <tuple>
#include <utility>

#include "reactor/base/check.h"
#include "reactor/base/log.h"

namespace pelton::storage {
namespace {

// A write that extends the file locks out the rounds, so each one is short.
constexpr size_t kGrowthStep = size_t{256} << 10;
// The file grows in a few bursts, each of which starts when the rounds have passed 1/2 of its size.
constexpr uint64_t kGrowthFactor = 8;
// A journal takes at most 1/32 of the free space, and it is not worth having if that is less than one step.
constexpr uint64_t kFreeSpaceShare = 32;
constexpr uint64_t kCreateAgainNs = 60'000'000'000;

// This memory is only read, so the kernel maps it to its shared zero page.
uint8_t* journal_zeros() {
  static std::array<JournalBlock, kGrowthStep / kJournalBlock> zeros;
  return reinterpret_cast<uint8_t*>(zeros.data());
}

uint64_t size_of_shares(const JournalOptions& options, size_t shares) {
  return std::clamp(options.max_bytes * shares, kMinJournalBytes, kMaxJournalRingEnd) / kJournalBlock * kJournalBlock;
}

}  // namespace

void JournalRing::Write::start(uint8_t* bytes, size_t length, uint64_t position) {
  piece_ = {bytes, length};
  position_ = position;
  op_.pieces = &piece_;
  op_.count = 1;
  ring_.loop_->io().write(ring_.file_, position, op_);
}

void JournalRing::Write::on_done(int32_t result) {
  const iovec piece = std::exchange(piece_, {});
  const auto wrote = static_cast<size_t>(std::max(result, 0));
  if (wrote == piece.iov_len) {
    (ring_.*done_)({});
  } else if (wrote > 0 && wrote % kJournalBlock == 0) {
    start(static_cast<uint8_t*>(piece.iov_base) + wrote, piece.iov_len - wrote, position_ + wrote);
  } else {
    (ring_.*done_)(sys_error(result < 0 ? -result : EIO));
  }
}

JournalRing::JournalRing(std::string directory, JournalOptions options, size_t max_shares, Listener& listener)
    : directory_(std::move(directory)), options_(options), max_shares_(max_shares), listener_(listener) {}

JournalRing::~JournalRing() {
  if (file_ >= 0) loop_->io().files().close(file_);
}

bool JournalRing::busy() const {
  return state_ == State::kCreating || removing_ || round_.in_flight() || control_write_.in_flight() ||
         list_write_.in_flight() || growth_.in_flight();
}

void JournalRing::create() {
  if (state_ != State::kAbsent || stopped_ || loop_->now_ns() < create_after_ns_) return;
  // After a failed fsync of the directory, a new name in it cannot be known to be durable.
  if (directory_error_ != 0 || unsynced_->failure_of(directory_) < 0) return;
  Io& io = loop_->io();
  state_ = State::kCreating;
  path_ = directory_ + "/" + journal_file_name(io.random());
  control_ = {.id = Uuid::from_random(io.random(), io.random()),
              .kafka_epoch = options_.kafka_epoch,
              .live_from = next_sequence_};
  control_block_ = std::make_unique<JournalBlock>();
  encode_journal_control(control_, control_block_->bytes);
  io.run_task(creation_.on_disk(directory_));
}

int32_t JournalRing::create_file(FileSystem& files) {
  const Result<FileSystemSpace> space = files.space(directory_);
  if (!space) return -space.error().code;
  const uint64_t wanted = size_of_shares(options_, max_shares_);
  size_ = std::min<uint64_t>(size_of_shares(options_, 1), kGrowthStep);
  limit_ = std::min(wanted, space->usable_bytes / kFreeSpaceShare) / kJournalBlock * kJournalBlock;
  if (limit_ < size_) return -ENOSPC;
  const Result<FileFd> created = files.open(path_, OpenMode::kCreateNew);
  if (!created) return -created.error().code;
  files.close(*created);
  const Status filled = fill_new_file(files);
  if (filled) return 0;
  if (file_ >= 0) files.close(std::exchange(file_, -1));
  std::ignore = files.unlink(path_);
  return -filled.error().code;
}

Status JournalRing::fill_new_file(FileSystem& files) {
  const Result<FileFd> file = files.open(path_, OpenMode::kDurableWrite);
  if (!file) return std::unexpected(file.error());
  file_ = *file;
  // Both control blocks start with the same contents, so damage to one of them never hides the rounds.
  const iovec control{control_block_.get(), kJournalBlock};
  const std::array<iovec, 3> pieces{control, control, {journal_zeros(), size_ - kJournalRingStart}};
  const Status wrote = files.pwritev(file_, pieces.data(), pieces.size(), 0);
  return wrote ? sync_name(files) : wrote;
}

Status JournalRing::sync_name(FileSystem& files) {
  Status synced = files.sync_directory(directory_);
  if (!synced && is_fsync_error(synced.error())) directory_error_ = synced.error().code;
  return synced;
}

void JournalRing::note_failed_directory_sync() {
  if (directory_error_ != 0) unsynced_->note_failed_sync(directory_, -directory_error_);
}

void JournalRing::on_created(int32_t result) {
  note_failed_directory_sync();
  if (result == 0) {
    state_ = State::kOpen;
    wanted_size_ = size_;
    bytes_since_cut_ = 0;
    head_ = kJournalRingStart;
    tail_ = cut_ = {.sequence = next_sequence_};
    durable_list_ = {};
  } else {
    state_ = State::kAbsent;
    const bool unsupported = result == -EINVAL;
    create_after_ns_ = unsupported ? std::numeric_limits<uint64_t>::max() : loop_->now_ns() + kCreateAgainNs;
    if (!std::exchange(unavailable_logged_, true)) {
      log_info("Some shards have no commit journal in {} and sync each partition by itself: {}", directory_,
               unsupported ? "the file system does not support O_DIRECT" : to_string(SysError{-result}));
    }
  }
  listener_.on_ring_changed();
}

uint64_t JournalRing::capacity() const { return std::min(limit_, size_of_shares(options_, shares_)); }

double JournalRing::checkpoint_urgency() const {
  if (!writable()) return 1;
  return std::clamp((4 * static_cast<double>(bytes_since_cut_) / static_cast<double>(capacity())) - 0.5, 0.0, 1.0);
}

void JournalRing::grow() {
  if (head_ > wanted_size_ / 2) wanted_size_ = std::min(capacity(), wanted_size_ * kGrowthFactor);
  if (size_ >= wanted_size_ || growth_.in_flight() || stopped_ || !writable()) return;
  growth_end_ = std::min(wanted_size_, size_ + kGrowthStep);
  growth_.start(journal_zeros(), growth_end_ - size_, size_);
}

void JournalRing::on_grown(Status wrote) {
  if (wrote) {
    size_ = growth_end_;
    grow();
  } else {
    limit_ = wanted_size_ = size_;
  }
  listener_.on_ring_changed();
}

// The head never reaches the tail from below, so equal positions cannot mean a full ring.
uint64_t JournalRing::room() const {
  if (!writable()) return 0;
  if (tail_.sequence == next_sequence_) return size_ - kJournalRingStart;
  const auto before_tail = [this](uint64_t start) { return std::max(tail_.position - kJournalBlock, start) - start; };
  return head_ < tail_.position ? before_tail(head_) : std::max(size_ - head_, before_tail(kJournalRingStart));
}

void JournalRing::write_round(uint8_t* round, size_t length) {
  const size_t bytes = padded_round_size(length);
  CHECK(bytes <= room() && !round_.in_flight());
  const uint64_t position = tail_.sequence == next_sequence_ || head_ + bytes > size_ ? kJournalRingStart : head_;
  if (tail_.sequence == next_sequence_) tail_.position = position;
  if (cut_.sequence == next_sequence_) cut_.position = position;
  seal_journal_round(control_.id, next_sequence_++, round, length);
  head_ = position + bytes;
  bytes_since_cut_ += bytes;
  round_.start(round, bytes, position);
  grow();
}

void JournalRing::on_round_written(Status wrote) {
  if (!wrote) note_failed_write(wrote.error());
  listener_.on_round_done(wrote.has_value());
}

void JournalRing::note_failed_write(SysError error) {
  if (std::exchange(state_, State::kBroken) == State::kBroken) return;
  create_after_ns_ = loop_->now_ns() + kCreateAgainNs;
  log_warn(
      "Writing the commit journal {} failed: {}. No record is lost: the partitions are synced instead. Check the "
      "disk",
      path_, to_string(error));
}

void JournalRing::cut() {
  cut_ = {.sequence = next_sequence_};
  bytes_since_cut_ = 0;
}

void JournalRing::release(std::vector<KeptLog> kept) {
  ++control_.generation;
  control_.live_from = cut_.sequence;
  control_.kept = std::move(kept);
  control_.kept_list = place_kept_list(control_.kept.size(), durable_list_, limit_);
  if (control_.kept_list.length == 0) {
    on_list_written({});
    return;
  }
  list_blocks_.resize(control_.kept_list.length / kJournalBlock);
  const MutableBytes list(reinterpret_cast<uint8_t*>(list_blocks_.data()), control_.kept_list.length);
  encode_kept_list(control_.kept, list);
  list_write_.start(list.data(), list.size(), control_.kept_list.position);
}

void JournalRing::on_list_written(Status wrote) {
  list_blocks_ = std::vector<JournalBlock>();
  if (!wrote) {
    on_control_written(wrote);
    return;
  }
  encode_journal_control(control_, control_block_->bytes);
  control_write_.start(control_block_->bytes.data(), kJournalBlock, control_.position());
}

void JournalRing::on_control_written(Status wrote) {
  if (wrote) durable_list_ = control_.kept_list;
  if (!wrote) {
    --control_.generation;  // The next attempt must not overwrite the only intact control block.
    note_failed_write(wrote.error());
  } else if (control_.kept.empty()) {
    tail_ = cut_;
  }
  listener_.on_release_done(wrote.has_value());
}

void JournalRing::remove() {
  CHECK(!busy());
  state_ = State::kBroken;
  removing_ = true;
  loop_->io().run_task(removal_.on_disk(directory_));
}

int32_t JournalRing::remove_file(FileSystem& files) {
  if (directory_error_ != 0) return -directory_error_;  // A failed sync is never retried.
  if (file_ >= 0) files.close(std::exchange(file_, -1));
  Status removed = files.unlink(path_);
  if (removed || removed.error().code == ENOENT) removed = sync_name(files);
  return removed ? 0 : -removed.error().code;
}

void JournalRing::on_removed(int32_t result) {
  note_failed_directory_sync();
  removing_ = false;
  if (result == 0) state_ = State::kAbsent;
  listener_.on_release_done(result == 0);
}

}  // namespace pelton::storage
