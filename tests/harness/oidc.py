# SPDX-License-Identifier: Apache-2.0
"""An OIDC provider on loopback. PyJWT signs its tokens, so it shares no code with the broker."""
import functools
import http.server
import json
import threading
import time

import jwt
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from jwt.utils import base64url_encode

ISSUER, AUDIENCE = "https://issuer.example", "esker"
CURVES = {"P-256": ec.SECP256R1, "P-384": ec.SECP384R1, "P-521": ec.SECP521R1}


def encode(data):
    return base64url_encode(data if isinstance(data, bytes) else json.dumps(data).encode()).decode()


@functools.cache
def private_key(name, kind="P-256"):
    """The same key for the same name. kind is a curve, or the number of bits of an RSA key."""
    if kind in CURVES:
        return ec.generate_private_key(CURVES[kind]())
    return rsa.generate_private_key(65537, kind)


def public_jwk(name, kind="P-256", **members):
    numbers = private_key(name, kind).public_key().public_numbers()
    if kind in CURVES:
        size = (numbers.curve.key_size + 7) // 8
        return {"kid": name, "kty": "EC", "crv": kind, "x": encode(numbers.x.to_bytes(size, "big")),
                "y": encode(numbers.y.to_bytes(size, "big")), **members}
    return {"kid": name, "kty": "RSA", "n": encode(numbers.n.to_bytes(kind // 8, "big")),
            "e": "AQAB", **members}


def claims(user="ann", **changes):
    """The claims of a valid token. A change to None removes the claim."""
    usual = {"iss": ISSUER, "aud": AUDIENCE, "sub": user, "exp": int(time.time()) + 3600}
    return {name: value for name, value in (usual | changes).items() if value is not None}


def token(user="ann", key="first", kind="P-256", algorithm="ES256", header=None, **changes):
    return jwt.encode(claims(user, **changes), private_key(key, kind), algorithm,
                      {"kid": key} if header is None else header)


def options(key_set):
    """The options of a broker that accepts these tokens."""
    return ["--auth", "required", "--oidc-jwks", str(key_set), "--oidc-issuer", ISSUER,
            "--oidc-audience", AUDIENCE]


class Provider(http.server.ThreadingHTTPServer):
    """Serves `keys` with `status`. Responses wait while the event `may_respond` is clear. A POST
    gets `grant`, and its form is added to `forms`."""

    def __init__(self, tls=None):
        super().__init__(("127.0.0.1", 0), Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}/keys"
        self.keys = [public_jwk("first")]
        self.status = 200
        self.authorization = None  # The header that a request must have.
        self.request_count = 0
        self.grant, self.forms = {}, []
        self.has_request = threading.Event()
        self.may_respond = threading.Event()
        self.may_respond.set()
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def handle_error(self, request, client_address):
        """A broker that stops may close its connection before the response."""

    def __exit__(self, *_):
        self.may_respond.set()
        self.shutdown()
        self.server_close()


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.server.forms.append(self.rfile.read(int(self.headers["Content-Length"])).decode())
        self.do_GET(self.server.grant)

    def do_GET(self, grant=None):
        self.server.request_count += 1
        self.server.has_request.set()
        self.server.may_respond.wait()
        body = json.dumps({"keys": self.server.keys} if grant is None else grant).encode()
        is_allowed = self.headers["Authorization"] == self.server.authorization
        self.send_response(self.server.status if is_allowed else 403)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass
