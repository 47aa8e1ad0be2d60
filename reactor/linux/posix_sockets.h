// The socket calls and page-cache questions that every backend on a real kernel answers alike; an Io
// holds the state, these hold none.
//
// Owner shard: none. EINTR never reaches the caller.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "reactor/core/io.h"

namespace pelton::posix {

// Blocking: whether the listener itself is left in blocking mode (io_uring waits by itself).
enum class ListenerMode { kBlocking, kNonBlocking };

// Shared: on a port where this process listens already (SO_REUSEPORT).
enum class PortUse { kOwn, kShared };

// Sets TCP_NODELAY and SO_KEEPALIVE, which accepted sockets inherit. An empty host listens on every IPv4 and IPv6
// address, or IPv4 alone where the kernel has no IPv6.
Result<SocketFd> listen(const SocketAddress& address, int backlog, ListenerMode mode, PortUse use = PortUse::kOwn);
// Makes a listener refuse connections and reset those that wait, while it keeps its port. accept() fails with EINVAL
// until resume_listening(). Any thread may call these two.
void pause_listening(SocketFd listener);
Status resume_listening(SocketFd listener, int backlog);
// Whether a listener could have the address for itself.
Status check_free(const SocketAddress& address);
// The same, asked again for as long as `patience` while another has it: the kernel closes the sockets of a
// killed process's io_uring a little after the process is gone. Blocking.
Status wait_free(const SocketAddress& address, std::chrono::milliseconds patience);
// The numeric address of a host's name (IPv4 before IPv6); numeric ones and the empty one stay. Blocking. The
// error says why there is none.
Result<std::string, std::string> look_up(const std::string& host);
// Returns all numeric addresses of a name, in the order of preference. It blocks.
Result<std::vector<std::string>, std::string> look_up_all(const std::string& host);
bool is_numeric_host(const std::string& host);
// These implement the Io methods of the same names. The socket is non-blocking.
Result<SocketFd> start_connect(const SocketAddress& address);
Status connect_result(SocketFd socket);
Result<SocketAddress> local_address(SocketFd socket);
Result<SocketAddress> peer_address(SocketFd socket);
void set_buffer_sizes(SocketFd socket, int send_bytes, int receive_bytes);
void cork(SocketFd socket, bool on);
void limit_unsent(SocketFd socket, uint32_t bytes);
// It counts as readable when it holds so many bytes, or all that its window allows, or the stream has ended.
void readable_from(SocketFd socket, uint32_t bytes);

// Bytes taken or a negative errno (-EAGAIN: the socket is full).
int64_t try_send(SocketFd socket, const iovec* pieces, int count, bool more);
// sendfile has no MSG_NOSIGNAL: the process must ignore SIGPIPE (ignore_sigpipe).
int64_t try_sendfile(SocketFd socket, FileFd file, uint64_t position, size_t length);
void ignore_sigpipe();
// Whether the peer has sent its last byte, or the connection is broken. What it sent before may be unread.
bool peer_has_finished(SocketFd socket);
// Whether poll(2) finds room for more, a third of the socket's buffer, or the connection is broken.
bool is_writable(SocketFd socket);
// Whether the peer's kernel has every byte that was sent (SIOCOUTQ, tcp(7)).
bool all_has_arrived(SocketFd socket);
// Whether the kernel has TLS for its sockets (CONFIG_TLS, the module `tls`): tried on a connection to itself.
bool has_kernel_tls();

uint64_t monotonic_ns();
int64_t wall_ms();
uint64_t entropy();  // 64 bits from the kernel

}  // namespace pelton::posix
