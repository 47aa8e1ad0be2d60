"""A TLS client on OpenSSL's own library: what Python's ssl module does not offer, new keys and renegotiation, and a
choice of ciphers of every version. It has a socket's methods as far as tests.support.wire needs them."""

import ctypes
import socket
import struct

from tests.support import wire


TLS_1_2, TLS_1_3 = 0x0303, 0x0304
# Every cipher that the broker offers, by name: version and OpenSSL's name.
CIPHERS = {
    "1.3 AES-128": (TLS_1_3, "TLS_AES_128_GCM_SHA256"),
    "1.3 AES-256": (TLS_1_3, "TLS_AES_256_GCM_SHA384"),
    "1.3 ChaCha20": (TLS_1_3, "TLS_CHACHA20_POLY1305_SHA256"),
    "1.2 AES-128": (TLS_1_2, "ECDHE-ECDSA-AES128-GCM-SHA256"),
    "1.2 AES-256": (TLS_1_2, "ECDHE-ECDSA-AES256-GCM-SHA384"),
    "1.2 ChaCha20": (TLS_1_2, "ECDHE-ECDSA-CHACHA20-POLY1305"),
}

_CTRL_MIN_VERSION, _CTRL_MAX_VERSION = 123, 124
_ERROR_ZERO_RETURN = 6
_HANDSHAKE_RECORD, _KEY_UPDATE = 22, 24
_MessageCallback = ctypes.CFUNCTYPE(None, *[ctypes.c_int] * 3, ctypes.POINTER(ctypes.c_ubyte), *[ctypes.c_void_p] * 3)
_ssl = ctypes.CDLL("libssl.so.3")
_crypto = ctypes.CDLL("libcrypto.so.3")
for _name in ("TLS_client_method", "SSL_CTX_new", "SSL_new", "SSL_get_session", "SSL_SESSION_dup"):
    getattr(_ssl, _name).restype = ctypes.c_void_p
_crypto.ERR_reason_error_string.restype = ctypes.c_char_p
_crypto.ERR_get_error.restype = ctypes.c_ulong


class TlsError(OSError):
    """What OpenSSL says; an alert of the broker's is "... alert ..."."""


class TlsClient:
    """A blocking connection. `connection`: a socket to use, otherwise a new one to `port`; `session`: of an earlier
    one, to be resumed, once."""

    def __init__(self, port, cipher="1.3 AES-128", connection=None, timeout=wire.RESPONSE_SECONDS, receive_buffer=None,
                 session=None):
        version, name = CIPHERS[cipher]
        self._socket = connection or socket.socket()
        if receive_buffer:
            self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
        if connection is None:
            self._socket.connect(("127.0.0.1", port))
        self.settimeout(timeout)
        context = ctypes.c_void_p(_ssl.SSL_CTX_new(ctypes.c_void_p(_ssl.TLS_client_method())))
        for bound in (_CTRL_MIN_VERSION, _CTRL_MAX_VERSION):
            _ssl.SSL_CTX_ctrl(context, bound, ctypes.c_long(version), None)
        choose = _ssl.SSL_CTX_set_ciphersuites if version == TLS_1_3 else _ssl.SSL_CTX_set_cipher_list
        if choose(context, name.encode()) != 1:
            raise AssertionError(f"OpenSSL does not know {name}")
        self._tls = ctypes.c_void_p(_ssl.SSL_new(context))
        _ssl.SSL_CTX_free(context)
        if session:
            _ssl.SSL_set_session(self._tls, session)
            _ssl.SSL_SESSION_free(session)
        _ssl.SSL_set_fd(self._tls, self._socket.fileno())
        self._check(_ssl.SSL_connect(self._tls))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def settimeout(self, seconds):
        """OpenSSL works on the descriptor, so the kernel has to keep the time."""
        self._socket.settimeout(None)
        limit = int(seconds).to_bytes(8, "little") + int(seconds % 1 * 1e6).to_bytes(8, "little")
        for option in (socket.SO_RCVTIMEO, socket.SO_SNDTIMEO):
            self._socket.setsockopt(socket.SOL_SOCKET, option, limit)

    def sendall(self, data):
        if data:
            self._check(_ssl.SSL_write(self._tls, bytes(data), len(data)))

    def recv(self, count):
        """b"" after the broker's close_notify only; an end without one is a TlsError."""
        buffer = ctypes.create_string_buffer(count)
        got = _ssl.SSL_read(self._tls, buffer, count)
        if got <= 0 and _ssl.SSL_get_error(self._tls, got) == _ERROR_ZERO_RETURN:
            return b""
        self._check(got)
        return buffer.raw[:got]

    def session(self):
        """For another connection. With TLS 1.3 it can be resumed when an answer has been received. A copy: OpenSSL
        resumes no session whose connection ended without close_notify."""
        return ctypes.c_void_p(_ssl.SSL_SESSION_dup(ctypes.c_void_p(_ssl.SSL_get_session(self._tls))))

    def resumed(self):
        return _ssl.SSL_session_reused(self._tls) == 1

    def new_keys(self, of_both):
        """Sends a KeyUpdate at once; of_both: asks the broker for one too. TLS 1.3."""
        self._check(_ssl.SSL_key_update(self._tls, 1 if of_both else 0))
        self._check(_ssl.SSL_do_handshake(self._tls))

    def count_key_updates(self):
        """From now on, `key_updates` counts the KeyUpdate messages that this client reads."""
        def on_message(written, _version, record_type, message, *_):
            self.key_updates += not written and record_type == _HANDSHAKE_RECORD and message[0] == _KEY_UPDATE

        self.key_updates, self._on_message = 0, _MessageCallback(on_message)
        _ssl.SSL_set_msg_callback(self._tls, self._on_message)

    def renegotiate(self):
        """Begins another handshake on the connection. TLS 1.2."""
        self._check(_ssl.SSL_renegotiate(self._tls))
        self._check(_ssl.SSL_do_handshake(self._tls))

    def finish(self):
        """Sends close_notify and goes on receiving."""
        _ssl.SSL_shutdown(self._tls)

    def reset(self):
        """Goes away without a word, and throws away what it has not read."""
        self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.close()

    def close(self):
        if self._tls:
            _ssl.SSL_free(self._tls)
            self._tls = None
        self._socket.close()

    def _check(self, result):
        if result > 0:
            return
        kind = _ssl.SSL_get_error(self._tls, result)
        reason = _crypto.ERR_reason_error_string(_crypto.ERR_get_error())
        _crypto.ERR_clear_error()
        raise TlsError(reason.decode() if reason else f"the connection ended or waited too long ({kind})")
