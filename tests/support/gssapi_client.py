"""The client's tokens of one GSSAPI login (RFC 4752), from MIT Kerberos.

The library takes its files from the environment, so it runs in a child process that has the variables of one KDC."""

import ctypes
import os
import subprocess
import sys

from tests.support import processes

_MUTUAL, _INTEGRITY = 2, 32


class Initiator:
    """Uses the KDC's default ticket cache. `service` is a principal."""

    def __init__(self, kdc, service, mutual=True):
        self._child = processes.spawn(
            [sys.executable, "-m", __name__, service, str(_INTEGRITY | (_MUTUAL if mutual else 0))],
            env=os.environ | kdc.environment,
            cwd=processes.ROOT,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._child.communicate(timeout=60)

    def call(self, operation, data=b""):
        """`operation` is init, wrap or unwrap."""
        print(operation, data.hex(), file=self._child.stdin, flush=True)
        line = self._child.stdout.readline()
        assert line, f"the GSSAPI operation {operation} failed"
        return bytes.fromhex(line)


class _Buffer(ctypes.Structure):
    _fields_ = (("length", ctypes.c_size_t), ("value", ctypes.POINTER(ctypes.c_char)))


def _input(data):
    return ctypes.byref(_Buffer(len(data), ctypes.create_string_buffer(data)))


def _serve(service, flags):
    gss, ref = ctypes.CDLL("libgssapi_krb5.so.2"), ctypes.byref
    minor, name, context, out = ctypes.c_int32(), ctypes.c_void_p(), ctypes.c_void_p(), _Buffer()
    name_type = ctypes.c_void_p.in_dll(gss, "GSS_KRB5_NT_PRINCIPAL_NAME")
    gss.gss_import_name(ref(minor), _input(service.encode()), name_type, ref(name))
    for line in sys.stdin:
        operation, digits = line.split(" ")
        data = _input(bytes.fromhex(digits))
        if operation == "init":
            major = gss.gss_init_sec_context(
                ref(minor), None, ref(context), name, None, flags, 0, None, data, None, ref(out), None, None
            )
        elif operation == "wrap":
            major = gss.gss_wrap(ref(minor), context, 0, 0, data, None, ref(out))
        else:
            major = gss.gss_unwrap(ref(minor), context, data, ref(out), None, None)
        assert major >> 16 == 0, f"{operation}: major status {major:#x}, minor status {minor.value}"
        print(ctypes.string_at(out.value, out.length).hex(), flush=True)


if __name__ == "__main__":
    _serve(sys.argv[1], int(sys.argv[2]))
