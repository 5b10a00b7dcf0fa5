//! `folklore demo`: local sites learn from their runs while their links are cut, and share that after the heal.

use folklore_api::{ApiError, ApiResult};

use super::Context;
use crate::demo;

pub(super) async fn run(context: &mut Context) -> ApiResult<u8> {
    let json = context.out.is_json();
    let out = &mut context.out;
    let mut say = |line: &str| {
        if !json {
            out.text(line);
        }
    };
    let report = demo::play(&mut say).await.map_err(|error| ApiError::failed(error.to_string()))?;
    if json {
        context.out.json(&report)?;
    }
    Ok(0)
}
