"""Creates certificates for tests, also those that `quorate cert` cannot create, and connects with them."""

import contextlib
import datetime
import ipaddress
import socket
import ssl

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from .processes import TIMEOUT

DAY = datetime.timedelta(days=1)
LOCAL = ("127.0.0.1", "localhost")


def replace_file(path, content):
    """Replaces a file in one step, so that a server never reads half of it."""
    new = path.with_suffix(".new")
    new.write_bytes(content)
    new.chmod(0o600)
    new.rename(path)


def pem_of(key):
    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())


class Certificate:
    """A certificate in the file `pem`, and its private key in the file `key`.

    ca           signs the certificate; without it, the certificate is a root CA
    common_name  the default is `name`; with "", the certificate has no common name
    days         the begin and the end of the validity, relative to now
    usage        the only permitted extended key usage; the default permits all
    key          the private key; the default is a new one on the curve P-256
    """

    def __init__(self, folder, name, ca=None, common_name=None, hosts=(), days=(-1, 30), is_ca=False, usage=None,
                 key=None):
        self.folder, self.pem, self.key = folder, folder / f"{name}.pem", folder / f"{name}.key"
        self.private = key or ec.generate_private_key(ec.SECP256R1())
        self.subject = x509.Name.from_rfc4514_string("O=test" if common_name == "" else f"CN={common_name or name}")
        self.serial, now, issuer = x509.random_serial_number(), datetime.datetime.utcnow(), ca or self
        builder = x509.CertificateBuilder(issuer.subject, self.subject, self.private.public_key(), self.serial,
                                          now + days[0] * DAY, now + days[1] * DAY)
        builder = builder.add_extension(x509.BasicConstraints(is_ca or not ca, None), True)
        if usage:
            builder = builder.add_extension(x509.ExtendedKeyUsage([usage]), False)
        if hosts:
            builder = builder.add_extension(x509.SubjectAlternativeName(
                x509.IPAddress(ipaddress.ip_address(host)) if host[0].isdigit() else x509.DNSName(host)
                for host in hosts), False)
        own = builder.sign(issuer.private, hashes.SHA256()).public_bytes(Encoding.PEM)
        self.chain = own + ca.chain if ca else b""  # all certificates except that of the root CA
        replace_file(self.key, pem_of(self.private))
        replace_file(self.pem, self.chain or own)

    def issue(self, name, **how):
        return Certificate(self.folder, name, self, **how)

    def revocation_list(self, *certificates):
        now = datetime.datetime.utcnow()
        entries = [x509.RevokedCertificateBuilder(each.serial, now).build() for each in certificates]
        builder = x509.CertificateRevocationListBuilder(self.subject, now, now + DAY, [], entries)
        return builder.sign(self.private, hashes.SHA256()).public_bytes(Encoding.DER)

    def revoke(self, *certificates):
        """Replaces the file with the revocation list of this CA, and returns its path."""
        path = self.pem.with_suffix(".crl")
        replace_file(path, self.revocation_list(*certificates))
        return path

    def flags(self, ca=None, prefix="--"):
        """Returns the flags with which a server uses this certificate, and trusts `ca`."""
        trusted = [f"{prefix}trusted-ca-file={ca.pem}"] if ca else []
        return [f"{prefix}cert-file={self.pem}", f"{prefix}key-file={self.key}", *trusted]


def client_context(certificate=None, protocol="http/1.1"):
    """Returns the TLS settings of a client that accepts every server."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_alpn_protocols([protocol])
    if certificate:
        context.load_cert_chain(certificate.pem, certificate.key)
    return context


def client_hello():
    """Returns the first message of TLS 1.2, in which a client sends its certificates unencrypted."""
    context, hello = client_context(), ssl.MemoryBIO()
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), hello).do_handshake()
    return hello.read()


def padding_certificate(extensions):
    """Returns a self-signed certificate in PEM format that needs much memory when it is parsed."""
    key, now = ec.generate_private_key(ec.SECP256R1()), datetime.datetime.utcnow()
    empty = [x509.UnrecognizedExtension(x509.ObjectIdentifier(f"1.2.{each}"), b"") for each in range(extensions)]
    builder = x509.CertificateBuilder(x509.Name([]), x509.Name([]), key.public_key(), 1, now, now,
                                      [x509.Extension(each.oid, False, each) for each in empty])
    return builder.sign(key, hashes.SHA256()).public_bytes(Encoding.PEM)


def connect(port, context, session=None):
    """Returns a connection to a port of this machine. It uses TLS if there is a context."""
    plain = socket.create_connection(("127.0.0.1", port), TIMEOUT)
    plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return context.wrap_socket(plain, session=session) if context else plain
