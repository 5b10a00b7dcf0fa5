//! The headers by which a model request says which of its tool results are an approver's rejections.

use axum::http::HeaderMap;
use folklore_api::Approver;
use folklore_formats::turns::ToolResult;

use super::{error::GatewayError, headers::take_header};

const STAFF_HEADER: &str = "Folklore-Staff-Approves";

#[derive(Debug, Clone)]
pub(crate) struct Rejections {
    /// The ids of the calls, or the tools' names for an API whose calls have none.
    calls: Vec<String>,
    approver: Approver,
}

impl Rejections {
    /// Removes the headers, so that they are not forwarded.
    pub fn take(headers: &mut HeaderMap) -> Result<Self, GatewayError> {
        let mut text = |name: &str| {
            let value = take_header(headers, name);
            value.map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned()).unwrap_or_default()
        };
        let listed = text("Folklore-Rejected");
        let approver = match text(STAFF_HEADER).to_ascii_lowercase().as_str() {
            "true" => Approver::Staff,
            "false" | "" => Approver::Anyone,
            _ => return Err(GatewayError::Header(STAFF_HEADER, "true or false")),
        };
        let calls = listed.split(',').map(str::trim).filter(|call| !call.is_empty());
        Ok(Self { calls: calls.map(String::from).collect(), approver })
    }

    /// Who has rejected the call with this result, if anyone has. A name stands only for the calls of the latest reply.
    pub fn approver_of(&self, result: &ToolResult, is_latest: bool) -> Option<Approver> {
        let name = match result.call_id.as_str() {
            "" if is_latest => result.action.split(' ').next()?,
            id => id,
        };
        self.calls.iter().any(|call| call == name).then_some(self.approver)
    }
}
