//! Uploads and streamed responses. They have no timeout, and last for as long as the daemon answers probes.

use std::{fs::File, io::Write};

use folklore_api::{ApiError, ApiResult, ImportEvent};
use reqwest::{Body, Method, RequestBuilder, Response, StatusCode, header::CONTENT_TYPE};
use serde_json::{Value, value::RawValue};
use tokio_util::io::ReaderStream;

use super::http::{Client, DaemonCallError};

pub const UPLOAD_CHUNK_BYTES: usize = 64 * 1024;
/// Holds one import event, which lists a file's lessons and skipped items.
const MAX_LINE_BYTES: usize = 64 * 1024 * 1024;

impl Client {
    /// The request is a `POST` if it has a body.
    pub async fn download(&self, route: &str, body: Option<Value>) -> ApiResult<Download> {
        let post = |body| self.request(Method::POST, route).json(&body);
        self.open(body.map_or_else(|| self.request(Method::GET, route), post)).await
    }

    /// Imports the files in `body`, and returns the import's events.
    pub async fn upload(&self, body: Body) -> ApiResult<Download> {
        let request = self.request(Method::POST, "import/upload").header(CONTENT_TYPE, "application/octet-stream");
        self.open(request.body(body)).await
    }

    pub async fn post_file(&self, route: &str, file: File) -> ApiResult<Box<RawValue>> {
        let chunks = ReaderStream::with_capacity(tokio::fs::File::from_std(file), UPLOAD_CHUNK_BYTES);
        self.answer(self.request(Method::POST, route).body(Body::wrap_stream(chunks))).await
    }

    async fn open(&self, request: RequestBuilder) -> ApiResult<Download> {
        let response = self.send(request).await.map_err(|error| self.explain(error))?;
        Ok(Download { response, client: self.clone(), buffered: Vec::new() })
    }
}

/// A streamed response.
pub struct Download {
    response: Response,
    client: Client,
    buffered: Vec<u8>,
}

impl Download {
    /// The next event of an import and its raw JSON, or `None` if the connection closed.
    pub async fn next_event(&mut self) -> ApiResult<Option<(ImportEvent, String)>> {
        let line = match self.read_line().await {
            Ok(Some(line)) => line,
            Err(error @ DaemonCallError::Unresponsive) => return Err(self.client.explain(error)),
            _ if self.buffered.len() > MAX_LINE_BYTES => {
                return Err(ApiError::failed("an import event exceeds the size limit"));
            }
            _ => return Ok(None),
        };
        let event = serde_json::from_slice(&line);
        let event = event.map_err(|error| ApiError::failed(format!("cannot parse an import event: {error}")))?;
        Ok(Some((event, String::from_utf8_lossy(&line).trim_end().to_owned())))
    }

    pub async fn next_line(&mut self) -> ApiResult<Option<Vec<u8>>> {
        self.read_line().await.map_err(|error| self.explain(error))
    }

    pub async fn copy_to(mut self, out: &mut dyn Write) -> ApiResult<()> {
        while self.receive().await.map_err(|error| self.explain(error))? {
            let written = out.write_all(&self.buffered).and_then(|()| out.flush());
            written.map_err(|error| ApiError::failed(format!("cannot write the output: {error}")))?;
            self.buffered.clear();
        }
        Ok(())
    }

    async fn read_line(&mut self) -> Result<Option<Vec<u8>>, DaemonCallError> {
        let mut searched = 0;
        loop {
            if let Some(at) = self.buffered[searched..].iter().position(|&byte| byte == b'\n') {
                return Ok(Some(self.buffered.drain(..=searched + at).collect()));
            }
            searched = self.buffered.len();
            if searched > MAX_LINE_BYTES || !self.receive().await? {
                // A daemon ends every line.
                return if searched == 0 { Ok(None) } else { Err(DaemonCallError::Status(StatusCode::OK, None)) };
            }
        }
    }

    /// Buffers one more chunk. Returns false at the end of a complete response.
    async fn receive(&mut self) -> Result<bool, DaemonCallError> {
        let chunk = self.client.wait(self.response.chunk()).await?;
        Ok(chunk.inspect(|chunk| self.buffered.extend_from_slice(chunk)).is_some())
    }

    fn explain(&self, error: DaemonCallError) -> ApiError {
        match error {
            DaemonCallError::Transport(_) => ApiError::failed("the download was interrupted: see the daemon's log"),
            error => self.client.explain(error),
        }
    }
}
