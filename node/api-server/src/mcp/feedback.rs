//! The tool with which an agent says what came of its lessons.

use folklore_api::{ApiError, ApiResult, FeedbackRequest, RateRequest, short_id};
use folklore_protocol::Verdict;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{
    McpBackend,
    lessons::one_or_many,
    tool::{Target, Tool},
};

/// Report which lesson ids mattered. Or rate one id with verdict.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Feedback {
    #[serde(default, deserialize_with = "one_or_many")]
    helped: Vec<String>,
    #[serde(default, deserialize_with = "one_or_many")]
    irrelevant: Vec<String>,
    #[serde(default, deserialize_with = "one_or_many")]
    wrong: Vec<String>,
    id: Option<String>,
    #[schemars(with = "Option<String>", extend("enum" = [Verdict::Helped, Verdict::Hurt]))]
    verdict: Option<Verdict>,
}

impl Tool for Feedback {
    const NAME: &str = "feedback";
    const IF_NOT_FOUND: &str = "Use an id from a recall result, without the brackets.";

    async fn call(self, target: &Target<impl McpBackend>) -> ApiResult<String> {
        let Self { helped, irrelevant, wrong, id, verdict } = self;
        let has_lists = !(helped.is_empty() && irrelevant.is_empty() && wrong.is_empty());
        match (id, verdict) {
            // A model that fills in every argument can leave the id empty, but not the verdict.
            (None, _) if has_lists => {
                let request = FeedbackRequest { helped, irrelevant, wrong, bank: None, environment: None };
                Ok(target.backend.execute(request).await?.text("supersedes"))
            }
            (Some(id), Some(verdict)) if !has_lists => {
                let rated = target.backend.execute(RateRequest { id, verdict, run: None, environment: None }).await?;
                let standing = rated.standing;
                Ok(format!("Rated [{}]: helped {}, hurt {}.", short_id(&rated.id), standing.helped, standing.hurt))
            }
            _ => {
                Err(ApiError::bad_request("give either ids in helped, irrelevant or wrong, or one id and its verdict"))
            }
        }
    }
}
