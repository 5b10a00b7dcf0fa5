"""A loopback server that saves what an exporter sends, for the tests that replay it."""

import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any


class Recorder(ThreadingHTTPServer):
    """Writes the latest compressed body of each signal to `folder`, as `ROW.traces.pb.gz` and the like."""

    def __init__(self, folder: Path, row: str) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.folder = folder
        self.row = row
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Handler(BaseHTTPRequestHandler):
    server: Recorder

    def log_message(self, format: str, *args: Any) -> None:
        pass

    def do_POST(self) -> None:
        signal = self.path.rsplit("/", 1)[1]
        encoding = "json" if "json" in self.headers["content-type"] else "pb"
        (self.server.folder / f"{self.server.row}.{signal}.{encoding}.gz").write_bytes(self.read_body())
        self.send_response(200)
        self.send_header("content-length", "0")
        self.end_headers()

    def read_body(self) -> bytes:
        if "content-length" in self.headers:
            return self.rfile.read(int(self.headers["content-length"]))
        body = b""
        while size := int(self.rfile.readline(), 16):
            body += self.rfile.read(size)
            self.rfile.readline()
        return body
