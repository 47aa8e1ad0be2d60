"""Writes a keytab, a cached service ticket and their settings into the folder that becomes /test/kerberos.

With the ticket, a login in the container needs no KDC."""

import pathlib
import shutil
import sys
import tempfile

from tests.support.kdc import Kdc


def write(folder):
    folder.mkdir()
    with tempfile.TemporaryDirectory() as work, Kdc(work) as kdc:
        keytab = kdc.add("kafka/localhost")
        kdc.add("alice")
        tickets = kdc.kinit("alice")
        kdc.run("kvno", "-S", "kafka", "localhost")  # GSSAPI looks the ticket up by its host-based name.
        for name, path in {"keytab": keytab, "tickets": tickets, "krb5.conf": kdc.config}.items():
            shutil.copyfile(path, folder / name)
    (folder / "server.properties").write_text(
        "listeners=PLAINTEXT://127.0.0.1:9092,SASL_PLAINTEXT://127.0.0.1:9093\n"
        "advertised.listeners=PLAINTEXT://127.0.0.1:9092,SASL_PLAINTEXT://localhost:9093\n"
        f"listener.name.sasl_plaintext.gssapi.sasl.jaas.config={kdc.jaas('kafka/localhost', '/etc/pelton/keytab')}\n"
    )


if __name__ == "__main__":
    write(pathlib.Path(sys.argv[1]))
