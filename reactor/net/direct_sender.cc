#include "reactor/net/direct_sender.h"

#include <algorithm>
#include <utility>

namespace pelton {

DirectSender::DirectSender(Loop& loop, DirectSocket socket, const SendOptions& options)
    : SendQueue(loop, socket.fd(), socket.encrypts() ? SendCost::kKernelEncrypts : SendCost::kPlain, options),
      socket_(socket),
      path_(options.path),
      send_(Completion::bind<&DirectSender::on_sent>(this)),
      pipe_(loop.io(), socket.fd(), Completion::bind<&DirectSender::on_filled>(this)) {}

bool DirectSender::step() {
  const SendPiece& front = pieces_.front();
  bool by_file = front.is_file() && buffered_.empty() && (inside_range_ || !is_copied(front));
  bool goes_on = by_file ? send_file() : send_bytes();
  if (!goes_on) cork(false);
  return goes_on;
}

void DirectSender::drop_way() {
  cork(false);
  pipe_.drop();
}

// sendfile cannot be told that more follows: the end of a range, and the few bytes that a Fetch answer has behind it,
// would each be a packet and wake the peer.
void DirectSender::cork(bool on) {
  if (std::exchange(corked_, on) != on) loop_.io().cork(socket_.fd(), on);
}

// ---------------------------------------------------------------- bytes

void DirectSender::gather_buffered(Gathered& so_far) {
  so_far.pieces[so_far.vectors++] = {const_cast<uint8_t*>(buffered_.data()), buffered_.size()};
  so_far.bytes += buffered_.size();
}

// False: it has to go another way.
bool DirectSender::copy_range(const SendPiece& piece, Buffer& scratch, size_t& used, Gathered& so_far) {
  if (!is_copied(piece) || piece.length > kScratch - used) return false;
  if (!scratch) {
    auto buffer = buffers_.acquire(kScratch);
    if (!buffer) return false;
    scratch = std::move(*buffer);
  }
  MutableBytes into = scratch.bytes().subspan(used, static_cast<size_t>(piece.length));
  if (loop_.io().try_read(piece.file, into, piece.position) != static_cast<int64_t>(into.size()))
    return false;
  used += into.size();
  take_quota(into.size());
  counters_.copied_bytes += into.size();
  so_far.pieces[so_far.vectors++] = {into.data(), into.size()};
  so_far.bytes += into.size();
  return true;
}

void DirectSender::gather(Buffer& scratch, Gathered& all) {
  size_t index = 0;
  size_t used = 0;
  if (!buffered_.empty()) {
    gather_buffered(all);
    all.file_follows = pieces_.front().length > buffered_.size();
    if (all.file_follows) return;
    ++index;
  }
  for (; index < pieces_.size() && all.vectors < kMaxVectors; ++index) {
    const SendPiece& piece = pieces_[index];
    if (piece.is_file()) {
      all.file_follows = !copy_range(piece, scratch, used, all);
      if (all.file_follows) return;
    } else if (piece.length > 0) {
      all.pieces[all.vectors++] = {const_cast<uint8_t*>(piece.data), piece.length};
      all.bytes += piece.length;
    }
  }
}

bool DirectSender::send_bytes() {
  inside_range_ = false;
  Buffer scratch;
  Gathered all;
  gather(scratch, all);
  // The range in front could not be copied after all.
  if (all.vectors == 0) return send_file();
  if (!scratch && is_of_crowd(all)) return send_with_crowd(all);
  int64_t sent = loop_.io().try_send(socket_.fd(), all.pieces.data(), static_cast<int>(all.vectors),
                                     all.file_follows);
  if (!all.file_follows) cork(false);
  if (sent == -EAGAIN) return wait_writable();
  if (sent < 0) {
    fail(SendEnd::kPeerFailed);
    return false;
  }
  counters_.memory_bytes += static_cast<uint64_t>(sent);
  advance(static_cast<uint64_t>(sent));
  // When it took less than was there the socket is full.
  return static_cast<uint64_t>(sent) == all.bytes || wait_writable();
}

// Only what is all there is: more would take a turn for each send. A buffer is not held for a peer that may never read.
bool DirectSender::is_of_crowd(const Gathered& all) {
  return all.bytes == queued_bytes() && all.bytes <= SendTurns::kLittle && buffered_.empty() && !corked_ &&
         all.vectors <= kMaxBatchedVectors && !turns_.sends_at_once();
}

bool DirectSender::send_with_crowd(const Gathered& all) {
  std::copy_n(all.pieces.begin(), all.vectors, vectors_.begin());
  send_.pieces = vectors_.data();
  send_.count = static_cast<int>(all.vectors);
  loop_.io().send(socket_.fd(), send_);
  return false;
}

void DirectSender::on_sent(int32_t result) {
  if (!goes_on()) return;
  if (result == -EAGAIN) return static_cast<void>(wait_writable());
  if (result < 0) return fail(SendEnd::kPeerFailed);
  counters_.memory_bytes += static_cast<uint64_t>(result);
  advance_and_drive(static_cast<uint64_t>(result));
}

// ---------------------------------------------------------------- file ranges

bool DirectSender::send_file() {
  if (quota_ == 0) return wait_for_turn();
  const SendPiece& piece = pieces_.front();
  uint64_t chunk = std::min({piece.length, kSendfileChunk, uint64_t{quota_}});
  if (path_ == SendPath::kCopy) return read_file();
  // Pipes are filled by few workers, which cached ranges need too: they do not wait for the disk.
  bool may_be_cold = path_ == SendPath::kAuto || (path_ == SendPath::kSplice && !pipe_.holds_bytes());
  if (may_be_cold && !cached_.contains(loop_.io(), {piece.file, piece.position, chunk}, loop_.now_ns()))
    return load(chunk);
  if (path_ == SendPath::kSplice) return send_by_pipe();
  if (shares_record(piece) && pipe_.fill_cached({piece.file, piece.position, piece.length})) {
    bool goes_on = send_by_pipe();
    pipe_.drop();  // A full socket keeps no pipe, so a shard needs only one.
    return goes_on;
  }
  cork(queued_bytes() > chunk);
  return sent_by_file(
      loop_.io().try_sendfile(socket_.fd(), piece.file, piece.position, static_cast<size_t>(chunk)), chunk);
}

// Under kernel TLS, sendfile closes its last record, so the few bytes after a range would need a record of their own.
// splice can announce them. That is worth a pipe only for a range of a few records.
bool DirectSender::shares_record(const SendPiece& piece) const {
  return path_ == SendPath::kAuto && socket_.encrypts() && !corked_ && queued_bytes() > piece.length &&
         piece.length <= std::min<uint64_t>(quota_, SendPipe::kChunk / 2);
}

bool DirectSender::sent_by_file(int64_t result, uint64_t asked) {
  if (result == -EAGAIN) return wait_writable();
  if (result == -EBUSY) return read_file();
  if (result <= 0) return tell_apart();
  auto sent = static_cast<uint64_t>(result);
  counters_.sendfile_bytes += sent;
  inside_range_ = sent < pieces_.front().length;
  if (path_ == SendPath::kAuto) sent_cached(pieces_.front().file, pieces_.front().position + sent);
  take_quota(sent);
  advance(sent);
  return sent == asked || wait_writable();
}

bool DirectSender::send_by_pipe() {
  const SendPiece& piece = pieces_.front();
  if (!pipe_.holds_bytes())
    return pipe_.start(piece.file, piece.position, std::min<uint64_t>(piece.length, quota_)) ? false : read_file();
  int64_t sent = pipe_.drain(queued_bytes() > piece.length);
  if (sent == -EAGAIN) return wait_writable();
  if (sent <= 0) {
    fail(SendEnd::kPeerFailed);
    return false;
  }
  counters_.splice_bytes += static_cast<uint64_t>(sent);
  inside_range_ = static_cast<uint64_t>(sent) < piece.length;
  sent_cached(piece.file, piece.position + static_cast<uint64_t>(sent));
  take_quota(static_cast<uint64_t>(sent));
  advance(static_cast<uint64_t>(sent));
  return !pipe_.holds_bytes() || wait_writable();
}

void DirectSender::on_filled(int32_t result) {
  pipe_.filled(result);
  if (!goes_on()) return;
  if (result <= 0) return fail_disk(result);
  drive();
}

}  // namespace pelton
