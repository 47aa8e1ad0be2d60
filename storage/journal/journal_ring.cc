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
// Each of them also commits the inodes of all active logs, so the steps beyond the base size are longer.
constexpr size_t kLongGrowthStep = size_t{1} << 20;
// A hole costs the same whatever its size.
constexpr size_t kHoleGrowthStep = size_t{4} << 20;
// The file reaches this size in a few bursts, and then stays this far ahead of the live rounds.
constexpr uint64_t kJournalLead = uint64_t{16} << 20;
constexpr uint64_t kGrowthFactor = 8;
// While the mean round has this size, the disk has no time for zeros, and the file grows by holes. The mean follows
// about this many rounds.
constexpr uint64_t kLargeRoundBytes = uint64_t{256} << 10;
constexpr uint64_t kRoundsInMean = 8;
// A checkpoint is due after 1/4 of this, which a volume writes in about the time of the operations of one sync.
constexpr uint64_t kCapacityPerLog = uint64_t{1} << 20;
// A journal takes at most 1/32 of the free space, and it is not worth having if that is less than one step.
constexpr uint64_t kFreeSpaceShare = 32;
// A journal that could not be created or written is created again after this time.
constexpr uint64_t kCreateAgainNs = 60'000'000'000;
// A journal halves its size when it has not needed it for this long.
constexpr uint64_t kShrinkAfterNs = 60'000'000'000;
// The file system's free space is measured at most this often.
constexpr uint64_t kMeasureSpaceNs = 1'000'000'000;
// A round is erased when it has been released for at least this long.
constexpr uint64_t kAgeRoundsNs = 30'000'000'000;
// While rounds are being written, the steps of an erasure lie this far apart.
constexpr uint64_t kErasurePauseNs = 20'000'000;

// This memory is only read, so the kernel maps it to its shared zero page.
uint8_t* journal_zeros() {
  static std::array<JournalBlock, kLongGrowthStep / kJournalBlock> zeros;
  return reinterpret_cast<uint8_t*>(zeros.data());
}

uint64_t whole_blocks(uint64_t bytes) { return bytes / kJournalBlock * kJournalBlock; }

uint64_t size_of_shares(uint64_t bytes, size_t shares) {
  return whole_blocks(std::clamp(bytes * shares, kMinJournalBytes, kMaxJournalRingEnd));
}

}  // namespace

void JournalRing::Write::start(JournalRing& ring, uint8_t* bytes, JournalExtent place, Done done) {
  ring_ = &ring;
  done_ = std::move(done);
  piece_ = {bytes, place.length};
  position_ = place.position;
  submit();
}

void JournalRing::Write::submit() {
  op_.pieces = &piece_;
  op_.count = 1;
  ring_->loop_->io().write(ring_->file_, position_, op_);
}

void JournalRing::Write::on_done(int32_t result) {
  const auto wrote = static_cast<size_t>(std::max(result, 0));
  if (wrote > 0 && wrote < piece_.iov_len && wrote % kJournalBlock == 0) {
    piece_ = {static_cast<uint8_t*>(piece_.iov_base) + wrote, piece_.iov_len - wrote};
    position_ += wrote;
    return submit();
  }
  const bool is_whole = wrote == std::exchange(piece_, {}).iov_len;
  std::exchange(done_, nullptr)(is_whole ? Status() : sys_error(result < 0 ? -result : EIO));
}

JournalRing::JournalRing(std::string directory, JournalOptions options, size_t max_shares, size_t journals_on_disk,
                         Listener& listener)
    : directory_(std::move(directory)),
      options_(options),
      max_shares_(max_shares),
      listener_(listener),
      depth_(journals_on_disk) {}

JournalRing::~JournalRing() {
  if (file_ >= 0) loop_->io().files().close(file_);
}

bool JournalRing::busy() const {
  return state_ == State::kCreating || removing_ || writing_round() || control_write_.in_flight() ||
         zeros_.in_flight() || resizing();
}

// After a failed fsync of the directory, a new name in it cannot be known to be durable.
bool JournalRing::may_create() const {
  return state_ == State::kAbsent && !stopped_ && loop_->now_ns() >= create_after_ns_ && directory_error_ == 0 &&
         unsynced_->failure_of(directory_) == 0;
}

void JournalRing::create() {
  if (!may_create()) return;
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
  measured_bytes_ = space->usable_bytes;
  file_size_ = std::min<uint64_t>(size_of_shares(options_.max_bytes, 1), kGrowthStep);
  max_size_ = std::min(largest_size(), whole_blocks(measured_bytes_ / kFreeSpaceShare));
  if (max_size_ < file_size_) return -ENOSPC;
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
  const std::array<iovec, 3> pieces{control, control, {journal_zeros(), file_size_ - kJournalRingStart}};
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
    space_ = {};
    space_.extend(file_size_);
    wanted_size_ = file_size_;
    limit_ = max_size_;
    aged_ns_ = measured_ns_ = loop_->now_ns();
    growth_failed_ = false;
    allocates_ = true;
    allocated_end_ = 0;
    cut_sequence_ = next_sequence_;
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

uint64_t JournalRing::base_size() const { return std::min(limit_, size_of_shares(options_.max_bytes, shares_)); }

uint64_t JournalRing::largest_size() const {
  return size_of_shares(std::max(options_.max_bytes, options_.grown_bytes), max_shares_);
}

uint64_t JournalRing::capacity() const {
  if (options_.grown_bytes <= options_.max_bytes) return base_size();
  return std::clamp(logs_ * kCapacityPerLog, base_size(), limit_);
}

double JournalRing::checkpoint_urgency() const {
  if (!writable()) return 1;
  return std::clamp((4 * static_cast<double>(space_.live()) / static_cast<double>(capacity())) - 2, 0.0, 1.0);
}

uint64_t JournalRing::coming_bytes() const {
  if (creating() || may_create()) return kMaxJournalRoundBytes;
  if (!writable() || !control_.kept.empty()) return 0;
  return std::max(space_.before_cut(), may_grow() ? capacity() - space_.size() : 0);
}

void JournalRing::choose_size() {
  const uint64_t base = base_size();
  const uint64_t lead = std::min(base, kJournalLead);
  const uint64_t now_ns = loop_->now_ns();
  if (wanted_size_ < lead && space_.live() > wanted_size_ / 2) {
    wanted_size_ = std::min(lead, wanted_size_ * kGrowthFactor);
  }
  const uint64_t needed = std::min(capacity(), lead + (space_.live() / kLongGrowthStep * kLongGrowthStep));
  if (wanted_size_ >= lead) wanted_size_ = std::min(std::max(wanted_size_, needed), limit_);
  if (wanted_size_ <= base || (needed > base && needed > wanted_size_ / 2)) needed_ns_ = now_ns;
  if (now_ns < needed_ns_ + kShrinkAfterNs) return;
  wanted_size_ = std::max(base, whole_blocks(wanted_size_ / 2));
  needed_ns_ = now_ns;
}

void JournalRing::fit(bool is_full) {
  if (stopped_ || !writable()) return;
  choose_size();
  // The request may be from the time before the file existed.
  if (is_full && space_.live() > space_.size() / 4) {
    wanted_size_ = std::max(wanted_size_, std::min(capacity(), space_.size() + kMaxJournalRoundBytes));
  }
  if (zeros_.in_flight() || resizing()) return;
  // A kept list lies after the rounds.
  shortens_ = control_.kept.empty() && durable_list_.length == 0 && space_.shorten(wanted_size_);
  if (shortens_ || loop_->now_ns() >= measured_ns_ + kMeasureSpaceNs) {
    if (shortens_) allocated_end_ = 0;
    start_resize();
  } else if (space_.size() < wanted_size_) {
    grow();
  } else {
    write_zeros();
  }
}

bool JournalRing::has_large_rounds() const { return mean_round_bytes_ >= kLargeRoundBytes; }

// A hole is allocated first, so that no round finds the disk full. The write of its last block makes the size durable.
void JournalRing::grow() {
  if (has_large_rounds() && allocates_ && allocated_end_ <= space_.size()) {
    allocation_end_ = std::min(wanted_size_, space_.size() + kHoleGrowthStep);
    return start_resize();
  }
  const bool by_hole = allocated_end_ > space_.size();
  const uint64_t step = above_base_size() ? kLongGrowthStep : kGrowthStep;
  growth_end_ = by_hole ? allocated_end_ : std::min(wanted_size_, space_.size() + step);
  const uint64_t length = by_hole ? kJournalBlock : growth_end_ - space_.size();
  zeros_.start(*this, journal_zeros(), {growth_end_ - length, length},
               [this, by_hole](Status wrote) { on_grown(wrote, by_hole); });
}

void JournalRing::start_resize() {
  file_size_ = space_.size();
  measured_ns_ = loop_->now_ns();
  loop_->io().run_task(resize_.on_disk(directory_));
}

// Fills holes and erases stale rounds.
// The steps follow each other at once only while no round waits behind them. A step that fails is not repeated.
void JournalRing::write_zeros() {
  const uint64_t now_ns = loop_->now_ns();
  if (now_ns >= aged_ns_ + kAgeRoundsNs) {
    aged_ns_ = now_ns;
    space_.age();
  }
  if (erased_sequence_ != next_sequence_ && now_ns < erased_ns_ + kErasurePauseNs) return;
  const uint64_t step = std::clamp<uint64_t>(whole_blocks(space_.size() / 8), kJournalBlock, kGrowthStep);
  std::optional<JournalExtent> blocks = has_large_rounds() ? std::nullopt : space_.take_hole(step);
  if (!blocks) blocks = space_.take_stale(step);
  if (!blocks) return;
  erased_ns_ = now_ns;
  erased_sequence_ = next_sequence_;
  zeros_.start(*this, journal_zeros(), *blocks, [this, erased = *blocks](Status /*wrote*/) {
    space_.on_erased(erased);
    listener_.on_ring_changed();
  });
}

// Only released rounds are cut off, so it does not matter whether that succeeds or is durable.
int32_t JournalRing::resize_file(FileSystem& files) {
  if (shortens_) std::ignore = files.truncate(file_, file_size_);
  if (allocation_end_ > 0) allocates_ = files.allocate(file_, allocation_end_).has_value();
  const Result<FileSystemSpace> space = files.space(directory_);
  if (space) measured_bytes_ = space->usable_bytes;
  return space ? 0 : -space.error().code;
}

// The base size stays, so that a disk that fills up does not lose its journal.
void JournalRing::on_resized(int32_t result) {
  if (const uint64_t end = std::exchange(allocation_end_, 0); end > 0 && allocates_ && result == 0)
    allocated_end_ = end;
  if (result == 0 && !growth_failed_) {
    const uint64_t share = whole_blocks((measured_bytes_ + file_size_) / kFreeSpaceShare);
    if (control_.kept_list.length + durable_list_.length == 0) max_size_ = std::clamp(share, max_size_, largest_size());
    limit_ = std::clamp(share, base_size(), max_size_);
  }
  listener_.on_ring_changed();
}

void JournalRing::on_grown(Status wrote, bool by_hole) {
  if (wrote) {
    space_.extend(growth_end_, by_hole);
  } else {
    growth_failed_ = wrote.error().code != ENOSPC && wrote.error().code != EDQUOT;
    measured_ns_ = loop_->now_ns();
    limit_ = wanted_size_ = space_.size();
  }
  listener_.on_ring_changed();
}

// A light load uses only the first buffer.
JournalRing::Round& JournalRing::free_round() {
  return *std::ranges::find(rounds_, std::optional<uint64_t>(), &Round::sequence);
}

uint8_t* JournalRing::next_round() {
  std::unique_ptr<JournalBlock[]>& buffer = free_round().buffer;
  if (!buffer) buffer = std::make_unique_for_overwrite<JournalBlock[]>(kMaxJournalRoundBytes / kJournalBlock);
  return reinterpret_cast<uint8_t*>(buffer.get());
}

void JournalRing::free_buffers() {
  for (Round& round : rounds_) {
    if (!round.sequence) round.buffer.reset();
  }
}

void JournalRing::write_round(size_t length) {
  const size_t bytes = padded_round_size(length);
  CHECK(bytes <= room() && may_start_round());
  uint8_t* buffer = next_round();
  Round& round = free_round();
  mean_round_bytes_ = (((kRoundsInMean - 1) * mean_round_bytes_) + bytes) / kRoundsInMean;
  round.overlaps = writing_round();
  round.sequence = next_sequence_++;
  round.place = space_.take(bytes, wanted_size_);
  seal_journal_round({control_.id, *round.sequence, static_cast<uint32_t>(length), open_sequence_}, buffer);
  depth_.on_started(loop_->now_ns());
  round.began_ns = loop_->io().now_ns();
  round.write.start(*this, buffer, round.place, [this, &round](Status wrote) {
    const uint64_t now_ns = loop_->now_ns();
    depth_.on_ended(round.overlaps, now_ns - std::min(now_ns, round.began_ns), now_ns);
    round.failed = !wrote;
    if (!wrote) note_failed_write(wrote.error());
    end_rounds();
  });
}

void JournalRing::end_rounds() {
  while (writing_round()) {
    Round& round = *std::ranges::find(rounds_, std::optional(open_sequence_), &Round::sequence);
    if (round.write.in_flight()) break;
    round.sequence.reset();
    space_.on_round_ended(round.place);
    const uint64_t sequence = open_sequence_++;
    if (round.failed) control_.void_from = std::min(control_.void_from, sequence);
    listener_.on_round_done(sequence, sequence < control_.void_from);
  }
  listener_.on_ring_changed();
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
  cut_sequence_ = open_sequence_;
  space_.cut();
}

void JournalRing::release(std::vector<KeptLog> kept) {
  ++control_.generation;
  control_.live_from = cut_sequence_;
  control_.kept = std::move(kept);
  control_.kept_list = place_kept_list(control_.kept.size(), durable_list_, max_size_);
  if (control_.kept_list.length == 0) {
    on_list_written({});
    return;
  }
  list_blocks_.resize(control_.kept_list.length / kJournalBlock);
  const MutableBytes list(reinterpret_cast<uint8_t*>(list_blocks_.data()), control_.kept_list.length);
  encode_kept_list(control_.kept, list);
  control_write_.start(*this, list.data(), control_.kept_list, [this](Status wrote) { on_list_written(wrote); });
}

void JournalRing::on_list_written(Status wrote) {
  list_blocks_ = std::vector<JournalBlock>();
  if (!wrote) {
    on_control_written(wrote);
    return;
  }
  encode_journal_control(control_, control_block_->bytes);
  control_write_.start(*this, control_block_->bytes.data(), {control_.position(), kJournalBlock},
                       [this](Status written) { on_control_written(written); });
}

void JournalRing::on_control_written(Status wrote) {
  if (wrote) durable_list_ = control_.kept_list;
  if (!wrote) {
    --control_.generation;  // The next attempt must not overwrite the only intact control block.
    note_failed_write(wrote.error());
  } else if (control_.kept.empty()) {
    space_.release();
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
