#include "broker/network/net/frame_reader.h"

#include <algorithm>
#include <cstring>

#include "proto/messages/frame.h"

namespace pelton::broker {
namespace {

// Received into when the Io has no buffer to lend.
constexpr size_t kOwnReceiveBuffer = 64 * 1024;
// A large frame's block is at most so many times what has arrived of it: what is announced costs nothing.
// Few copies while there is plenty of memory, little on credit when there is not.
constexpr size_t kTrust = 8;
constexpr size_t kTrustInNeed = 2;
// Of a request that comes before authentication: anybody who reaches the port may send one.
constexpr uint32_t kMostOfStrangers = 64 * 1024;
// The size and the API key of a frame decide whether it may use the reserve.
constexpr size_t kSizeAndKeyBytes = proto::kFrameSizeBytes + sizeof(int16_t);
constexpr size_t kFirstReserveBytes = 1024;
constexpr uint32_t kLargeReceive = 64 * 1024;

// KIP-152.
bool comes_before_authentication(proto::ApiKey key) {
  using enum proto::ApiKey;
  return key == kApiVersions || key == kSaslHandshake || key == kSaslAuthenticate;
}

}  // namespace

FrameReader::FrameReader(Io& io, ByteSource& source, ReceivePool& pool, TurnLine& turns, FrameSink& sink,
                         uint32_t max_frame_bytes)
    : io_(io),
      source_(source),
      pool_(pool),
      turns_(turns),
      sink_(sink),
      max_frame_bytes_(max_frame_bytes),
      recv_(Completion::bind<&FrameReader::on_received>(this)),
      buffer_(Completion::bind<&FrameReader::on_buffer>(this)),
      place_(this, [](void* self) { static_cast<FrameReader*>(self)->go_on(); }) {}

void FrameReader::start(Bytes begun) {
  if (!begun.empty()) {
    block_ = pool_.take_over(begun.size());
    if (!block_) {
      last_error_ = ENOMEM;
      return end(ReadEnd::kError);
    }
    std::memcpy(block_->data, begun.data(), begun.size());
    bytes_received_ = filled_ = begun.size();
  }
  resume();
}

void FrameReader::resume() {
  paused_ = false;
  if (stopped_ || parsing_ || recv_.done.pending() || waits_for_buffer()) return;
  parse();
  if (!paused_ && !stopped_ && !recv_.done.pending()) receive();
}

void FrameReader::stop() {
  stopped_ = true;
  buffer_.unlink();
  turns_.leave(place_);
  pool_.end_growing(this);
  if (!recv_.done.pending() && !parsing_) drop_block();
}

void FrameReader::on_buffer(int32_t) {
  if (stopped_) return sink_.on_stopped();
  has_waited_ = true;
  go_on();
}

void FrameReader::go_on() {
  if (!paused_) resume();
}

void FrameReader::end(ReadEnd why) {
  if (stopped_) return;
  stopped_ = true;
  turns_.leave(place_);
  drop_block();
  sink_.on_read_end(why);
}

void FrameReader::drop_block() {
  pool_.end_growing(this);
  block_.reset();
  start_ = filled_ = 0;
}

void FrameReader::drop_last() {
  drop_block();
  sink_.on_stopped();
}

// ---------------------------------------------------------------- receiving

void FrameReader::receive() {
  if (waits_for_buffer() || waits_for_turn()) return;
  if (last_received_ > kLittle) {
    if (turns_.left() == 0) return turns_.wait(place_);
    turns_.take(last_received_);
  }
  if (block_) {
    if (!make_room() && !move_to_reserve()) return wait_for_buffer();
    return receive_into_block();
  }
  recv_.into = {};
  recv_.awaited = 0;
  source_.recv(recv_);
}

void FrameReader::wait_for_buffer() {
  pool_.wait(buffer_);
  sink_.on_wait_for_buffer();
}

void FrameReader::receive_into_block() {
  recv_.into = {block_->data + filled_, block_->capacity - filled_};
  size_t missing = frame_bytes() - std::min(frame_bytes(), filled_ - start_);
  // A block beyond the limit must be released before another frame can pass it, so it takes no part of the next frame.
  // Neither does a large block while memory is short: the connection may be paused for long after this frame.
  const bool exact = pool_.is_growing(this) || (frame_bytes() > kOwnReceiveBuffer && !pool_.has_plenty());
  if (exact && missing > 0) recv_.into = recv_.into.first(std::min(missing, recv_.into.size()));
  recv_.awaited = static_cast<uint32_t>(std::min(missing, recv_.into.size()));
  source_.recv(recv_);
}

size_t FrameReader::frame_bytes() const {
  if (filled_ - start_ < proto::kFrameSizeBytes) return proto::kFrameSizeBytes;
  return proto::kFrameSizeBytes + load_be<uint32_t>(block_->data + start_);
}

size_t FrameReader::trusted_bytes() const {
  return (filled_ - start_) * (pool_.has_plenty() ? kTrust : kTrustInNeed);
}

bool FrameReader::make_room() {
  size_t needed = frame_bytes();
  size_t trusted = std::max<size_t>(trusted_bytes(), kOwnReceiveBuffer);
  bool has_room = filled_ < block_->capacity;
  if (block_->is_lease() && io_.leases_are_scarce() && filled_ - start_ < kOwnReceiveBuffer)
    return move_to(pool_.acquire(std::min(needed, trusted))) || has_room;
  if (start_ + needed <= block_->capacity) return true;
  // At the front of its block it stays while there is room, until the whole of it can be trusted.
  if (start_ == 0 && has_room && trusted < needed) return true;
  // The pool would round the size of a lease up to 256 KiB, which each paused connection would fill and hold.
  const bool small = needed <= kOwnReceiveBuffer && io_.leases_are_scarce();
  size_t wanted = small ? kOwnReceiveBuffer * 2 : std::max<size_t>(std::min(needed, trusted), io_.lease_bytes());
  return move_to(pool_.acquire(wanted)) || has_room || move_to(pool_.acquire_beyond(wanted, this, needed));
}

bool FrameReader::move_to(FrameHold room) {
  if (!room) return false;
  size_t have = filled_ - start_;
  std::memcpy(room->data, block_->data + start_, have);
  block_ = std::move(room);
  start_ = 0;
  filled_ = have;
  return true;
}

// A block of the reserve ends with its frame, so that it never holds a Produce request that follows.
bool FrameReader::move_to_reserve() {
  if (!uses_reserve_) return false;
  size_t have = filled_ - start_;
  if (have < kSizeAndKeyBytes) return move_to(pool_.acquire_reserve(kSizeAndKeyBytes));
  const proto::ApiKey key{load_be<int16_t>(block_->data + start_ + proto::kFrameSizeBytes)};
  if (key == proto::ApiKey::kProduce || frame_bytes() > ReceivePool::kReserveBytes / 2) return false;
  return move_to(pool_.acquire_reserve(std::min(frame_bytes(), std::max(kTrustInNeed * have, kFirstReserveBytes))));
}

void FrameReader::on_received(int32_t result) {
  bool leased = recv_.into.empty();
  if (result <= 0) {
    if (stopped_) return drop_last();
    if (result == -ENOBUFS && leased) {
      block_ = pool_.acquire(kOwnReceiveBuffer);
      if (!block_ && uses_reserve_) block_ = pool_.acquire_reserve(kSizeAndKeyBytes);
      if (!block_) return wait_for_buffer();  // resume() receives again
      return receive_into_block();
    }
    last_error_ = -result;
    return end(result == 0 ? ReadEnd::kPeerFinished : ReadEnd::kError);
  }
  last_received_ = static_cast<uint32_t>(result);
  bytes_received_ += last_received_;
  if (leased) block_ = pool_.adopt(recv_.lease);
  filled_ += static_cast<size_t>(result);
  if (stopped_) return drop_last();
  sink_.on_receive();
  parse();
  if (paused_ || stopped_) return;
  receive();
  // A receive buffer holds only one large request. Those behind it should share its write and its response packet.
  if (last_received_ >= kLargeReceive && recv_.more_waits && recv_.done.pending()) turns_.loop().expect(recv_.done);
}

// ---------------------------------------------------------------- frames

void FrameReader::parse() {
  parsing_ = true;
  if (mid_frame() && !paused_ && !stopped_) sink_.before_frames();
  while (!paused_ && !stopped_ && take_frame()) {
  }
  parsing_ = false;
  if (stopped_ || start_ == filled_) drop_block();
  if (mid_frame() && !paused_ && !stopped_) sink_.on_part_of_frame();
}

// A record of a handshake, of any version: as a frame's size it would be 352 MiB.
bool FrameReader::begins_tls() const { return block_->data[0] == 0x16 && block_->data[1] == 0x03; }

uint32_t FrameReader::most_bytes() const {
  size_t key_at = start_ + proto::kFrameSizeBytes;
  if (kind_ == FrameKind::kRawToken || filled_ < key_at + sizeof(int16_t)) return max_frame_bytes_;
  const proto::ApiKey key{load_be<int16_t>(block_->data + key_at)};
  const bool small =
      kind_ == FrameKind::kLoginRequest ? key != proto::ApiKey::kSaslAuthenticate : comes_before_authentication(key);
  return small ? std::min(max_frame_bytes_, kMostOfStrangers) : max_frame_bytes_;
}

bool FrameReader::take_frame() {
  if (filled_ - start_ < proto::kFrameSizeBytes) return false;
  if (bytes_received_ == filled_ && begins_tls()) {
    end(ReadEnd::kTlsHello);
    return false;
  }
  uint8_t* data = block_->data + start_ + proto::kFrameSizeBytes;
  int32_t size = load_be<int32_t>(block_->data + start_);
  const int32_t min_size = kind_ == FrameKind::kRawToken ? 0 : static_cast<int32_t>(proto::kMinRequestBytes);
  if (size < min_size || static_cast<uint32_t>(size) > most_bytes()) {
    store_be(bad_size_.data(), size);
    end(ReadEnd::kBadFrameSize);
    return false;
  }
  if (filled_ - start_ < frame_bytes()) return false;
  start_ += frame_bytes();
  pool_.end_growing(this);
  FrameHold kept = block_;  // the sink may end the reader's own hold
  sink_.on_frame(kept, {data, static_cast<size_t>(size)});
  return true;
}

}  // namespace pelton::broker
