//! Reads the token counts that model providers and agent frameworks report, for every route and for the writer.

mod by_model;
mod conventions;
mod nested;
mod reasoning;
mod run;
mod stream;
#[cfg(test)]
mod tests;
mod tier;
mod tokens;

pub use self::{
    by_model::{ModelTokens, ServedBy, UsageByModel},
    reasoning::reasoning_bytes,
    run::{ModelCall, RunUsage, UsageTotal, call_id},
    stream::UsageReader,
    tokens::TokenUsage,
};
pub(crate) use self::{
    nested::{CallSpan, CallSpans},
    tier::Tier,
};
