"""Git's own HTTP backend behind a small web server that counts bytes and checks tokens, and a CONNECT proxy."""

import base64
import os
import select
import socket
import ssl
import subprocess
import threading
from collections.abc import Callable
from functools import cache
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

WRITER, READER = "writer-secret", "reader-secret"


@cache
def http_backend() -> Path:
    """`git http-backend` would start one more process for each request."""
    return Path(subprocess.check_output(["git", "--exec-path"], text=True).strip(), "git-http-backend")


class Server(ThreadingHTTPServer):
    request_queue_size = 128

    def start(self) -> None:
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def stop(self) -> None:
        self.shutdown()
        self.server_close()

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Clients are killed on purpose."""


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, format: str, *args: Any) -> None:
        pass


class GitServer(Server):
    """Serves the repositories in `root`. The password `WRITER` may push, and `READER` may only fetch."""

    def __init__(self, root: Path, host: str = "127.0.0.1", tls: ssl.SSLContext | None = None) -> None:
        super().__init__((host, 0), GitHandler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.root, self.origin = root, f"{'https' if tls else 'http'}://{host}:{self.server_port}"
        self.is_down = False
        self.bytes = self.requests = 0
        # Called with the pushed data read, before and after git stores it.
        self.before_push: Callable[[], object] = lambda: None
        self.after_push: Callable[[], object] = lambda: None
        self.start()

    def create(self, name: str) -> str:
        """Create a repository, and return its URL."""
        (self.root / name).mkdir(parents=True)
        self.git(name, "init", "--bare", "--initial-branch=main")
        return f"{self.origin}/{name}"

    def git(self, name: str, *args: str, stdin: bytes = b"") -> bytes:
        """Run git inside a repository, as the host's administrator."""
        command = ["git", "--git-dir", str(self.root / name), *args]
        return subprocess.run(command, input=stdin, env=self.environment(), capture_output=True, check=True).stdout

    def refs(self, name: str) -> list[str]:
        return self.git(name, "for-each-ref", "--format=%(refname)").decode().split()

    def environment(self) -> dict[str, str]:
        return {"PATH": os.environ["PATH"], "HOME": str(self.root), "GIT_CONFIG_NOSYSTEM": "1"}


class GitHandler(Handler):
    server: GitServer

    def do_POST(self) -> None:
        body = self.read_body()
        path, _, query = self.path.partition("?")
        password = base64.b64decode(self.headers.get("Authorization", " ").split(" ")[1]).decode().partition(":")[2]
        is_push = path.endswith("git-receive-pack") and b"PACK" in body
        headers = {"WWW-Authenticate": 'Basic realm="git"', "Content-Type": "text/plain"}
        if self.server.is_down:
            status, reply = 503, b""
        elif password not in (WRITER, READER):
            status, reply = 401, b""
        elif "git-receive-pack" in self.path and password != WRITER:
            status, reply = 403, b"Write access to this repository is not granted.\n"
        else:
            if is_push:
                self.server.before_push()
            headers, reply = self.run_backend(path, query, body)
            status = int(headers.pop("Status", "200").split()[0])
            if is_push:
                self.server.after_push()
        head = f"HTTP/1.1 {status} -\r\nContent-Length: {len(reply)}\r\n"
        head += "".join(f"{name}: {value}\r\n" for name, value in headers.items()) + "\r\n"
        self.server.requests += 1
        self.server.bytes += len(self.requestline) + len(str(self.headers)) + len(body) + len(head) + len(reply)
        self.wfile.write(head.encode() + reply)

    do_GET = do_POST

    def read_body(self) -> bytes:
        if self.headers.get("Transfer-Encoding") != "chunked":
            return self.rfile.read(int(self.headers.get("Content-Length", 0)))
        chunks = []
        while chunk := self.rfile.read(int(self.rfile.readline(), 16) + 2)[:-2]:
            chunks.append(chunk)
        return b"".join(chunks)

    def run_backend(self, path: str, query: str, body: bytes) -> tuple[dict[str, str], bytes]:
        variables = self.server.environment() | {
            "GIT_PROJECT_ROOT": str(self.server.root),
            "GIT_HTTP_EXPORT_ALL": "1",
            "REMOTE_USER": "user",
            "REQUEST_METHOD": self.command,
            "PATH_INFO": path,
            "QUERY_STRING": query,
            "CONTENT_TYPE": self.headers.get("Content-Type", ""),
            "HTTP_CONTENT_ENCODING": self.headers.get("Content-Encoding", ""),
            "GIT_PROTOCOL": self.headers.get("Git-Protocol", ""),
            "GIT_CONFIG_PARAMETERS": "'receive.autogc=false'",
        }
        output = subprocess.run([http_backend()], input=body, env=variables, capture_output=True).stdout
        head, _, reply = output.partition(b"\r\n\r\n")
        return dict(line.split(": ", 1) for line in head.decode().splitlines()), reply


class Proxy(Server):
    """Tunnels to one git server, and to nothing else."""

    def __init__(self, host: str, target: GitServer) -> None:
        super().__init__((host, 0), ProxyHandler)
        self.url, self.target, self.tunnels = f"http://{host}:{self.server_port}", target, 0
        self.start()


class ProxyHandler(Handler):
    server: Proxy

    def do_CONNECT(self) -> None:
        self.close_connection = True
        if not self.server.target.origin.endswith(f"//{self.path}"):
            self.send_error(403)
            return
        self.server.tunnels += 1
        with socket.create_connection(self.server.target.socket.getsockname()) as upstream:
            self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
            other = {self.connection: upstream, upstream: self.connection}
            while True:
                ready = select.select(list(other), [], [])[0][0]
                if not (data := ready.recv(65536)):
                    return
                other[ready].sendall(data)
