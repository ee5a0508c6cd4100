# SPDX-License-Identifier: Apache-2.0
"""Stand-ins on loopback for Azure Blob Storage, Google Cloud Storage and their token services,
written from the providers' documents. They list two names on a page."""
import base64
import functools
import hashlib
import hmac
import http.server
import json
import os
import re
import subprocess
import threading
import time
import urllib.parse

from harness.bucket import Bucket, refusal
from harness.kafka import crc32c

PAGE = 2
ACCOUNT, ACCOUNT_KEY = "account1", base64.b64encode(bytes(range(64))).decode()
SAS = "sv=2021-08-06&sr=c&sp=rwdl&sig=hush%2B%3D"
STORAGE = "https://storage.azure.com/"
AZURE_METADATA = "/metadata/identity/oauth2/token"
GOOGLE_METADATA = "/computeMetadata/v1/instance/service-accounts/default/token"
SHA256_INFO = bytes.fromhex("3031300d060960864801650304020105000420")  # RFC 8017, 9.2


def confined(url):
    """An environment in which a broker inherits no cloud's settings, and in which every metadata
    service, token service and proxy is the mock at this URL."""
    inherited = r"AWS_|AZURE_|GOOGLE_|GCE_|IDENTITY_|(?i:no_proxy)"
    return {name: "" for name in os.environ if re.match(inherited, name)} | {
        "AWS_ENDPOINT_URL_STS": url, "AWS_EC2_METADATA_SERVICE_ENDPOINT": url,
        "AZURE_AUTHORITY_HOST": url, "AZURE_POD_IDENTITY_AUTHORITY_HOST": url,
        "GCE_METADATA_HOST": url.partition("//")[2], "https_proxy": url, "http_proxy": url}


def base64url(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def from_base64url(text):
    assert re.fullmatch(r"[\w-]+", text), text
    return base64.urlsafe_b64decode(text + "==")


@functools.cache
def rsa_key():
    """A private key in PKCS #8, as in Google's files, and its modulus."""
    pem = subprocess.check_output(
        ["certtool", "--generate-privkey", "--key-type=rsa", "--bits=2048", "--pkcs8",
         "--password=", "--no-text"], text=True, stderr=subprocess.DEVNULL)
    text = subprocess.check_output(["certtool", "--key-info"], input=pem, text=True)
    return pem, int(re.sub(r"\W", "", re.search(r"modulus:(.*?)\n\n", text, re.DOTALL)[1]), 16)


def is_valid_assertion(assertion):
    head, claims, signature = assertion.split(".")
    padded = pow(int.from_bytes(from_base64url(signature), "big"), 65537, rsa_key()[1])
    digest = b"\0" + SHA256_INFO + hashlib.sha256(f"{head}.{claims}".encode()).digest()
    head, claims = json.loads(from_base64url(head)), json.loads(from_base64url(claims))
    return (padded.to_bytes(256, "big") == b"\0\1".ljust(256 - len(digest), b"\xff") + digest
            and head == {"alg": "RS256", "typ": "JWT", "kid": "key-1"}
            and claims["iss"] == "esker@project.invalid"
            and claims["aud"] == "https://oauth2.googleapis.com/token"
            and claims["scope"] == "https://www.googleapis.com/auth/devstorage.read_write"
            and claims["iat"] <= time.time() < claims["exp"] <= claims["iat"] + 3600)


class TokenHandler(http.server.BaseHTTPRequestHandler):
    def grant(self, path, fields):
        """The members beside the token, or None if the request is refused."""
        tokens, lifetime_s = self.server, self.server.lifetime_s
        expiry = {"expires_on": str(int(time.time()) + lifetime_s)}
        match self.command, path:
            case "POST", "/tenant-1/oauth2/v2.0/token" if fields == {
                    "grant_type": "client_credentials", "client_id": "client-1",
                    "scope": STORAGE + ".default", "client_assertion": tokens.pod_token,
                    "client_assertion_type":
                    "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"}:
                return {"expires_in": lifetime_s}
            case "POST", "/token" if is_valid_assertion(fields["assertion"]) and fields[
                    "grant_type"] == "urn:ietf:params:oauth:grant-type:jwt-bearer":
                return {"expires_in": lifetime_s}
        service = self.command, path, fields.get("api-version"), fields.get("resource")
        if service == ("GET", AZURE_METADATA, "2018-02-01", STORAGE):
            return self.headers["Metadata"] == "true" and expiry | {"expires_in": str(lifetime_s)}
        if service == ("GET", "/agent", "2019-08-01", STORAGE):
            return self.headers["X-IDENTITY-HEADER"] == "hush" and expiry
        return (service == ("GET", GOOGLE_METADATA, None, None)
                and self.headers["Metadata-Flavor"] == "Google" and {"expires_in": lifetime_s})

    def serve(self):
        tokens = self.server
        path, _, query = self.path.partition("?")
        form = self.rfile.read(int(self.headers["content-length"] or 0)).decode()
        fields = dict(urllib.parse.parse_qsl(form or query))
        tokens.requests.append((path, fields))
        code, answer = 400, {"error": "invalid_client", "error_codes": [700213],
                             "error_description": "hush"}
        if tokens.failures:
            code = tokens.failures.pop()
        elif granted := self.grant(path, fields):
            code, answer = 200, granted | {"access_token": tokens.token, "token_type": "Bearer"}
        body = json.dumps(answer).encode()
        self.send_response_only(code)
        for name, text in (tokens.headers | {"Content-Length": len(body)}).items():
            self.send_header(name, text)
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_PUT = do_POST = do_CONNECT = serve


class Tokens(http.server.HTTPServer):
    """Microsoft Entra ID, Google's token service and the metadata services in one. It also is a
    proxy that forwards nothing."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), TokenHandler)
        self.token, self.pod_token, self.lifetime_s = "hush-1", "hush+pod", 3600
        self.requests, self.failures, self.headers = [], [], {}
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.environment = confined(self.url)
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def handle_error(self, *_):
        """Brokers stop in the middle of requests."""

    def account_file(self, path, **members):
        """Writes the file of a Google service account."""
        path.write_text(json.dumps({
            "type": "service_account", "client_email": "esker@project.invalid",
            "private_key_id": "key-1", "private_key": rsa_key()[0],
            "token_uri": self.url + "/token"} | members, indent=2))
        path.chmod(0o600)
        return str(path)

    def workload_identity(self, path):
        """The variables that AKS gives a pod."""
        path.write_text(self.pod_token)
        return {"AZURE_FEDERATED_TOKEN_FILE": str(path), "AZURE_CLIENT_ID": "client-1",
                "AZURE_TENANT_ID": "tenant-1"}


class HostStyleBucket(Bucket):
    """S3 that takes the bucket only in the host name. libcurl resolves *.localhost by itself."""
    root = "/"

    def __init__(self):
        super().__init__()
        self.options = (*self.options[:3], f"http://localhost:{self.server_port}",
                        "--tier-addressing", "host")

    def authenticate(self, call):
        if call.headers["host"] != f"bucket.localhost:{self.server_port}":
            return refusal(403, "PathStyleDomainForbidden")
        return super().authenticate(call)


class PagedBucket(Bucket):
    def page(self, query, token_name):
        """The page's whole names, of which folders end with a slash, and the next page's token."""
        prefix = query.get("prefix", "")
        names = {name for each in self.names("") if (name := self.PREFIX + each).startswith(prefix)}
        if "delimiter" in query:
            names = {prefix + "".join(name[len(prefix):].partition("/")[:2]) for name in names}
        after = query.get(token_name, "").removeprefix("2!+=")
        left = sorted(name for name in names if name > after)
        return left[:PAGE], "2!+=" + left[PAGE - 1] if len(left) > PAGE else ""


class GoogleBucket(PagedBucket):
    """The XML API."""

    def __init__(self, tokens):
        super().__init__()
        self.tokens, self.environment = tokens, {}
        self.options = ("--tier", f"gs://bucket/{self.PREFIX}", "--tier-endpoint", self.endpoint)

    def authenticate(self, call):
        is_valid = call.headers["authorization"] == "Bearer " + self.tokens.token
        return None if is_valid else refusal(401, "AuthenticationRequired")

    def listing(self, query):
        assert query["list-type"] == "2"
        names, token = self.page(query, "continuation-token")
        rows = [f"<CommonPrefixes><Prefix>{name}</Prefix></CommonPrefixes>" if name[-1] == "/"
                else f"<Contents><Key>{name}</Key></Contents>" for name in names]
        more = token and f"<NextContinuationToken>{token}</NextContinuationToken>"
        return 200, {}, (f"<ListBucketResult><Name>bucket</Name><Prefix>{query['prefix']}</Prefix>"
                         f"{more}<IsTruncated>{str(bool(token)).lower()}</IsTruncated>"
                         f"{''.join(rows)}</ListBucketResult>").encode()

    def honestly(self, call):
        if call.command == "PUT":
            crc = "crc32c=" + base64.b64encode(crc32c(call.body).to_bytes(4, "big")).decode()
            if call.headers.get("x-goog-hash", crc) != crc:
                return refusal(400, "BadDigest")
            self.objects[call.name] = call.body
            return 200, {"x-goog-hash": crc, "X-Goog-Hash": "md5=unused=="}, b""
        if call.command == "DELETE" and call.name not in self.objects:
            return refusal(404, "NoSuchKey")
        return super().honestly(call)


def shared_key(method, target, headers, key=ACCOUNT_KEY):
    """The Authorization header for Azure. The headers' names are in lower case."""
    path, _, query = target.partition("?")
    headers = {name: text for name, text in headers.items() if text != "0"}
    standard = ["content-encoding", "content-language", "content-length", "content-md5",
                "content-type", "date", "if-modified-since", "if-match", "if-none-match",
                "if-unmodified-since", "range"]
    lines = [method, *(headers.get(name, "") for name in standard),
             *(f"{name}:{headers[name]}" for name in sorted(headers) if name.startswith("x-ms-")),
             f"/{ACCOUNT}{path}",
             *(f"{name}:{text}" for name, text in sorted(urllib.parse.parse_qsl(query)))]
    digest = hmac.digest(base64.b64decode(key), "\n".join(lines).encode(), "sha256")
    return f"SharedKey {ACCOUNT}:{base64.b64encode(digest).decode()}"


class AzureContainer(PagedBucket):
    """A container of an account with a hierarchical namespace, whose listings have directories."""

    def __init__(self, tokens):
        super().__init__()
        self.tokens, self.key = tokens, ACCOUNT_KEY
        self.environment = {"AZURE_STORAGE_KEY": self.key}
        self.options = ("--tier", f"az://{ACCOUNT}/bucket/{self.PREFIX}",
                        "--tier-endpoint", self.endpoint)

    def authenticate(self, call):
        headers = {name.lower(): text for name, text in call.headers.items()}
        if not {"x-ms-version", "x-ms-date"} <= set(headers):
            return refusal(400, "MissingRequiredHeader")
        if headers.get("authorization", "").startswith("Bearer "):
            is_valid = headers["authorization"] == "Bearer " + self.tokens.token
            return None if is_valid else refusal(401, "InvalidAuthenticationInfo")
        if "authorization" in headers:
            is_valid = headers["authorization"] == shared_key(call.command, call.path, headers,
                                                              self.key)
        else:
            is_valid = all(call.query.pop(name, None) == text
                           for name, text in urllib.parse.parse_qsl(SAS))
        return None if is_valid else refusal(403, "AuthenticationFailed")

    def listing(self, query):
        assert (query["restype"], query["comp"]) == ("container", "list")
        names, token = self.page(query, "marker")
        blob = ("<Blob><Name>{}</Name><Properties><ResourceType>{}</ResourceType></Properties>"
                "</Blob>")
        rows = [f"<BlobPrefix><Name>{name}</Name></BlobPrefix>" if name[-1] == "/" else
                blob.format(name.rpartition("/")[0], "directory") + blob.format(name, "file")
                for name in names]
        more = f"<NextMarker>{token}</NextMarker>" if token else "<NextMarker />"
        return 200, {}, (f"\ufeff<EnumerationResults><Prefix>{query['prefix']}</Prefix><Blobs>"
                         f"{''.join(rows)}</Blobs>{more}</EnumerationResults>").encode()

    def honestly(self, call):
        if call.command == "PUT" and call.headers["x-ms-blob-type"] != "BlockBlob":
            return refusal(400, "MissingRequiredHeader")
        if call.command == "DELETE" and self.names(call.name + "/"):
            return refusal(409, "DirectoryIsNotEmpty")
        if call.command != "PUT" and not call.query and call.name not in self.objects:
            return refusal(404, "BlobNotFound")
        code, headers, body = super().honestly(call)
        return {"PUT": 201, "DELETE": 202}.get(call.command, code), headers, body
