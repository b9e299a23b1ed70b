# SPDX-License-Identifier: Apache-2.0
#
# Certificates as the usual recipe for `openssl ca` makes them: a root CA and an intermediate one, which both count from
# 1000. So the first certificate of a client has the number of the intermediate CA. That client is revoked.
import pathlib
from collections.abc import Sequence

from harness.programs import need

REVOKED = "revoked"
CONFIG = """[ca]
default_ca = own
[own]
database = {0}.index
serial = {0}.serial
certificate = {0}.crt
private_key = {0}.key
new_certs_dir = {0.parent}
default_md = sha256
default_days = 2
default_crl_days = 2
policy = any
copy_extensions = copy
[any]
commonName = supplied
"""
OF_CA = ("basicConstraints=critical,CA:true", "keyUsage=critical,keyCertSign,cRLSign")


def create(place: pathlib.Path, nodes: Sequence[str], clients: Sequence[str]) -> None:
    """Writes ca.crt, revoked.crl, and NAME.crt with its chain and NAME.key for each name."""
    place.mkdir()

    def sign_with(ca: str, *words: object) -> None:
        need(["openssl", "ca", "-batch", "-notext", "-config", place / f"{ca}.cnf", *words])

    def request(name: str, extensions: Sequence[str], *words: object) -> None:
        need(["openssl", "req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
              f"/CN={name}", "-keyout", place / f"{name}.key", *words,
              *(word for one in extensions for word in ("-addext", one))])

    def issue(ca: str, name: str, *extensions: str) -> None:
        request(name, extensions, "-out", place / "request")
        sign_with(ca, "-in", place / "request", "-out", place / f"{name}.crt")

    for ca in ("ca", "issuing"):
        (place / f"{ca}.cnf").write_text(CONFIG.format(place / ca))
        (place / f"{ca}.index").touch()
        (place / f"{ca}.serial").write_text("1000\n")
    request("ca", OF_CA[1:], "-x509", "-out", place / "ca.crt")
    issue("ca", "issuing", *OF_CA)
    for name in (REVOKED, *clients):
        issue("issuing", name, "extendedKeyUsage=clientAuth")
    for name in nodes:
        issue("issuing", name, "extendedKeyUsage=serverAuth,clientAuth", f"subjectAltName=DNS:{name},IP:127.0.0.1")
    sign_with("issuing", "-revoke", place / f"{REVOKED}.crt")
    sign_with("issuing", "-gencrl", "-out", place / "revoked.crl")
    for name in (REVOKED, *clients, *nodes):
        with open(place / f"{name}.crt", "a") as chain:
            chain.write((place / "issuing.crt").read_text())
