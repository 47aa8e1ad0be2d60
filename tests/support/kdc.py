"""An MIT Kerberos KDC on a loopback port, with all its files in one directory.

    with Kdc(directory) as kdc:
        keytab = kdc.add("kafka/localhost")

Give `kdc.environment` to every native process and `kdc.java_option` to every JVM. They then contact only this KDC, and
use neither DNS nor the machine's Kerberos files. Brokers advertise `localhost`."""

import os
import pathlib
import shutil
import socket
import subprocess
import time

from tests.support import processes

REALM = "PELTON.TEST"
_SECONDS = 60


def _program(name):
    path = shutil.which(name, path="/usr/sbin:/usr/bin")
    assert path, f"{name} is missing; run tools/install_packages test"
    return path


class Kdc:
    def __init__(self, directory, realm=REALM, libdefaults=None):
        self.directory = pathlib.Path(directory).resolve()
        self.directory.mkdir(parents=True, exist_ok=True)
        self.realm = realm
        self.port = processes.free_port()
        self.log = self.directory / "kdc.log"
        self.config = self.write_config("krb5.conf", libdefaults)
        self.java_option = f"-Djava.security.krb5.conf={self.config}"
        self.environment = {
            "KRB5_CONFIG": str(self.config),
            "KRB5_KDC_PROFILE": str(self.directory / "kdc.conf"),
            "KRB5CCNAME": f"FILE:{self.directory}/default.ccache",
            "KRB5_KTNAME": f"FILE:{self.directory}/default.keytab",
            "KRB5_CLIENT_KTNAME": f"FILE:{self.directory}/default-client.keytab",
            "KRB5RCACHEDIR": str(self.directory),
        }
        self._process = None
        (self.directory / "kdc.conf").write_text(f"""[kdcdefaults]
kdc_listen = {processes.LOOPBACK}:{self.port}
kdc_tcp_listen = {processes.LOOPBACK}:{self.port}
[realms]
{realm} = {{
  database_name = {self.directory}/principals
  key_stash_file = {self.directory}/stash
  max_renewable_life = 7d
}}
[logging]
default = FILE:{self.log}
""")
        self.run("kdb5_util", "create", "-s", "-P", "master-password")

    def __enter__(self):
        return self.start()

    def __exit__(self, *_):
        self.stop()

    def write_config(self, name, libdefaults=None, port=None):
        """Writes a krb5.conf and returns its path. `port` replaces the KDC's port."""
        settings = {
            "default_realm": self.realm,
            "dns_lookup_kdc": "false",
            "dns_lookup_realm": "false",
            "dns_uri_lookup": "false",
            "dns_canonicalize_hostname": "false",
            "rdns": "false",
            "qualify_shortname": '""',
            "udp_preference_limit": 1,
            **(libdefaults or {}),
        }
        path = self.directory / name
        path.write_text(
            "[libdefaults]\n"
            + "".join(f"{key} = {value}\n" for key, value in settings.items())
            + f"[realms]\n{self.realm} = {{\n  kdc = {processes.LOOPBACK}:{port or self.port}\n}}\n"
        )
        return path

    def start(self):
        """Starts the KDC, also after stop(), and waits until it listens."""
        with self.log.open("a") as log:
            self._process = processes.spawn(
                [_program("krb5kdc"), "-n"], env=os.environ | self.environment, stdout=log, stderr=subprocess.STDOUT
            )
        deadline = time.monotonic() + _SECONDS
        while self._process.poll() is None and time.monotonic() < deadline:
            with socket.socket() as probe:
                if probe.connect_ex((processes.LOOPBACK, self.port)) == 0:
                    return self
            time.sleep(0.02)
        self.stop()
        raise AssertionError(f"the KDC did not start: {self.log.read_text()[-2000:]}")

    def stop(self):
        if self._process:
            self._process.kill()
            self._process.wait()
            self._process = None

    def run(self, program, *arguments):
        """Runs one of MIT's programs, such as kvno or kadmin.local, and returns its output."""
        return processes.run([_program(program), *arguments], _SECONDS, env=os.environ | self.environment).stdout

    def principal(self, name):
        return f"{name}@{self.realm}"

    def keytab(self, name):
        return self.directory / f"{name.replace('/', '_')}.keytab"

    def add(self, name, *options):
        """Creates a principal with addprinc's options, such as "-maxlife", "10s", and returns its keytab."""
        self.run("kadmin.local", "addprinc", "-randkey", *options, name)
        return self.rotate(name)

    def rotate(self, name, keytab=None):
        """Gives the principal a new key version, appends that to its keytab or to `keytab`, and returns the file."""
        keytab = keytab or self.keytab(name)
        self.run("kadmin.local", "ktadd", "-k", keytab, name)
        return keytab

    def kinit(self, name, *options, cache=None):
        """Logs in with the principal's keytab, and returns the path of the ticket cache."""
        cache = cache or self.directory / "default.ccache"
        self.run("kinit", "-k", "-t", self.keytab(name), "-c", f"FILE:{cache}", *options, name)
        return cache

    def jaas(self, name, keytab=None):
        """Returns the JAAS entry with which a client or a broker logs in from a keytab."""
        return (
            "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true "
            f'keyTab="{keytab or self.keytab(name)}" principal="{self.principal(name)}";'
        )
