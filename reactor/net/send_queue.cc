#include "reactor/net/send_queue.h"

#include <algorithm>
#include <utility>

#include "reactor/base/check.h"
#include "reactor/base/duration.h"

namespace pelton {
namespace {

// Each file range costs system calls however small it is. This many pieces take as long as sending that many bytes.
constexpr size_t kMaxPiecesPerShare = 256;
constexpr size_t kCostOfMaxPieces = size_t{4} << 20;

}  // namespace

SendQueue::SendQueue(Loop& loop, SocketFd socket, SendCost cost, const SendOptions& options)
    : loop_(loop),
      buffers_(*options.buffers),
      turns_(*options.turns),
      socket_(socket),
      cost_(cost),
      turn_quota_(options.turn_quota),
      ahead_(loop.io()),
      unsent_limit_(loop.io(), socket, turns_.unlimited_places(), options.unsent_limit_is_set),
      writable_(Completion::bind<&SendQueue::on_writable>(this)),
      read_(Completion::bind<&SendQueue::on_read>(this)),
      next_share_(this, [](void* self) { static_cast<SendQueue*>(self)->go_on(); }),
      buffer_waiter_(Completion::bind<&SendQueue::on_buffer>(this)) {}

SendQueue::~SendQueue() { CHECK(idle(), "a send queue is destroyed when it is idle"); }

bool SendQueue::operation_pending() const {
  return writable_.done.pending() || read_.done.pending() || way_pending() || next_share_.is_linked() ||
         buffer_waiter_.retry.pending() || buffer_waiter_.is_linked();
}

// ---------------------------------------------------------------- filling

void SendQueue::push(Bytes bytes) {
  if (bytes.empty()) return;
  SendPiece piece;
  piece.data = bytes.data();
  piece.length = bytes.size();
  push(piece);
}

void SendQueue::push(FileFd file, uint64_t position, uint64_t length) {
  if (length == 0) return;
  SendPiece piece;
  piece.file = file;
  piece.position = position;
  piece.length = length;
  push(piece);
}

void SendQueue::push(const SendPiece& piece) {
  if (failed_ || aborted_) return;
  pieces_.push(piece);
  queued_bytes_ += piece.length;
}

void SendQueue::end_reply(SendReply& reply) {
  if (failed_ || aborted_) return reply.tell(SendEnd::kDropped);
  // A piece of its own when the reply is empty or its pieces have left already.
  if (pieces_.empty() || pieces_.back().ends != nullptr) pieces_.push(SendPiece{});
  pieces_.back().ends = &reply;
  if (queued_bytes_ <= SendTurns::kLittle) turns_.note_small_response();
}

// ---------------------------------------------------------------- driving

void SendQueue::drive() {
  // A reply's end may push and flush: the outer call goes on with that.
  if (driving_ || operation_pending()) return;
  quota_ = turns_.share(turn_quota_, queued_bytes_, cost_);
  if (quota_ == 0 && !buffered_.empty()) {
    wait_for_turn();
    return;
  }
  const bool bulk = queued_bytes_ > SendTurns::kLittle;
  const uint64_t started_ns = bulk ? loop_.io().now_ns() : 0;
  driving_ = true;
  pop_finished();
  const size_t pieces_before = pieces_.size();
  while (!end_if_aborted() && !pieces_.empty()) {
    if (pieces_.size() + kMaxPiecesPerShare <= pieces_before) {
      turns_.take(kCostOfMaxPieces, SendCost::kPlain);
      wait_for_turn();
      break;
    }
    if (!step()) break;
  }
  if (bulk) turns_.note_bulk_time(loop_.io().now_ns() - started_ns);
  driving_ = false;
}

void SendQueue::advance(uint64_t bytes) {
  queued_bytes_ -= bytes;
  while (bytes > 0) {
    SendPiece& piece = pieces_.front();
    uint64_t here = std::min(bytes, piece.length);
    if (!buffered_.empty()) {
      here = std::min<uint64_t>(here, buffered_.size());
      take_quota(here);
      buffered_ = buffered_.subspan(static_cast<size_t>(here));
      if (buffered_.empty()) buffer_.reset();
    }
    piece.consume(here);
    bytes -= here;
    pop_finished();
  }
}

// As in drive(): an end that flushes or aborts must not touch pieces that have left and are not taken off yet.
void SendQueue::advance_and_drive(uint64_t bytes) {
  driving_ = true;
  advance(bytes);
  driving_ = false;
  go_on();
}

// Ends may push behind, and may abort.
void SendQueue::pop_finished() {
  while (!pieces_.empty() && pieces_.front().length == 0) {
    SendPiece piece = pieces_.pop();
    if (piece.ends != nullptr) piece.ends->tell(SendEnd::kSent);
  }
}

void SendQueue::sent_cached(FileFd file, uint64_t end) {
  stays_cold_ = false;
  ahead_.sent(file, end);
}

// ---------------------------------------------------------------- waiting

bool SendQueue::wait_writable() {
  // The peer may never read, and others need buffers: full sockets keep half of them at most. What is given up is read
  // again, 128 KiB at most each time that the socket has room.
  if (buffer_ && buffers_.used_bytes() > buffers_.limit_bytes() / 2) {
    take_quota(buffered_.size());
    buffered_ = {};
    buffer_.reset();
  }
  unsent_limit_.on_full(loop_.io(), socket_, counters_.sent_bytes());
  loop_.io().poll_writable(socket_, writable_);
  return false;
}

bool SendQueue::wait_for_turn() {
  turns_.wait(next_share_);
  return false;
}

void SendQueue::take_quota(uint64_t file_bytes) {
  quota_ -= std::min<uint64_t>(quota_, file_bytes);
  turns_.take(static_cast<size_t>(file_bytes), cost_);
}

// A long range is read by the kernel; what is not there after that goes through a buffer.
bool SendQueue::load(uint64_t length) {
  if (length <= kReadChunk || stays_cold_) return read_file();
  warm(length);
  return false;
}

// Has the range read by the kernel, and waits for its end off the shard's path.
void SendQueue::warm(uint64_t length) {
  const SendPiece& piece = pieces_.front();
  warming_ = true;
  wait_began_ns_ = loop_.recent_ns();
  read_.into = {&warmed_byte_, 1};
  loop_.io().read_with({piece.file, piece.position, length}, piece.position + length - 1, read_);
  ahead_.begin(piece.file, piece.position, length);
}

bool SendQueue::read_file() {
  wait_began_ns_ = loop_.recent_ns();
  if (!buffer_) {
    if (auto buffer = buffers_.acquire(kReadChunk))
      buffer_ = std::move(*buffer);
    else
      buffers_.wait(buffer_waiter_);
  }
  if (!buffer_) return false;
  const SendPiece& piece = pieces_.front();
  read_.into = buffer_.bytes().first(static_cast<size_t>(std::min(piece.length, kReadChunk)));
  loop_.io().read(piece.file, piece.position, read_);
  return false;
}

bool SendQueue::tell_apart() {
  telling_apart_ = true;
  return read_file();
}

void SendQueue::on_writable(int32_t result) {
  if (end_if_aborted()) return;
  if (result < 0) return fail(SendEnd::kPeerFailed);
  drive();
}

void SendQueue::on_read(int32_t result) {
  counters_.file_wait_ns += time_between(wait_began_ns_, loop_.recent_ns());
  if (end_if_aborted()) return;
  if (result <= 0) return fail_disk(result);
  if (std::exchange(warming_, false)) {
    stays_cold_ = true;  // unless it is found cached now
    return drive();
  }
  if (telling_apart_) return fail(SendEnd::kPeerFailed);
  counters_.read_bytes += static_cast<uint64_t>(result);
  buffered_ = Bytes(buffer_.bytes()).first(static_cast<size_t>(result));
  drive();
}

void SendQueue::on_buffer(int32_t) {
  counters_.buffer_wait_ns += time_between(wait_began_ns_, loop_.recent_ns());
  go_on();
}

void SendQueue::go_on() {
  if (!end_if_aborted()) drive();
}

// ---------------------------------------------------------------- failing

void SendQueue::abort() {
  aborted_ = true;
  // In a line nobody uses a piece; in the middle of drive() the driver ends it.
  turns_.leave(next_share_);
  buffer_waiter_.unlink();
  if (!driving_ && !operation_pending()) end_if_aborted();
}

bool SendQueue::end_if_aborted() {
  if (aborted_ && !failed_) fail(SendEnd::kDropped);
  return failed_;
}

// A file that ends before a range that was promised is as broken as one that cannot be read.
void SendQueue::fail_disk(int32_t result) {
  read_fault_ = {pieces_.front().file, -result};
  fail(SendEnd::kDiskFailed);
}

void SendQueue::fail(SendEnd first) {
  failed_ = true;
  buffered_ = {};
  buffer_.reset();
  drop_way();
  queued_bytes_ = 0;
  SendEnd end = first;
  while (!pieces_.empty()) {
    SendPiece piece = pieces_.pop();
    if (piece.ends == nullptr) continue;
    piece.ends->tell(end);
    end = SendEnd::kDropped;
  }
}

}  // namespace pelton
