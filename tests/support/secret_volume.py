"""A TLS Secret as the kubelet mounts it: links to the files of a folder that each update replaces at once."""

import shutil
import tempfile


class SecretVolume:
    def __init__(self, folder, authority, identity):
        self.folder = folder
        self.update(authority, identity)
        for name in ("ca.crt", "tls.crt", "tls.key"):
            (folder / name).symlink_to(f"..data/{name}")

    def update(self, authority, identity):
        version = tempfile.mkdtemp(prefix="..", dir=self.folder)
        shutil.copy(authority.certificate, f"{version}/ca.crt")
        shutil.copy(identity.certificate, f"{version}/tls.crt")
        shutil.copy(identity.key, f"{version}/tls.key")
        (self.folder / "..data_tmp").symlink_to(version)
        (self.folder / "..data_tmp").rename(self.folder / "..data")

    def settings(self):
        return {
            "config.providers": "dir",
            "config.providers.dir.class": "org.apache.kafka.common.config.provider.DirectoryConfigProvider",
            "config.providers.dir.param.allowed.paths": self.folder,
            "ssl.keystore.key": f"${{dir:{self.folder}:tls.key}}",
            "ssl.keystore.certificate.chain": f"${{dir:{self.folder}:tls.crt}}",
            "ssl.truststore.location": self.folder / "ca.crt",
        }
