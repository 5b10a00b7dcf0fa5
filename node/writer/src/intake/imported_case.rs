//! What an import hands to the intake.

use std::sync::Arc;

use folklore_run_log::RunTools;

use crate::case::CapturedRun;

/// A case as an import has found it.
pub struct ImportedCase {
    pub case: CapturedRun,
    pub system_prompt: Option<Arc<str>>,
    pub tools: Arc<RunTools>,
    /// The operator has given the prompt. One from a file may be about a caller, so only its fixed text is kept.
    pub is_prompt_fixed: bool,
}
