//! Chooses the models that read a conversation at its end.

use folklore_api::{ApiResult, ModelRequest};
use folklore_event_handlers::Conversations;
use folklore_events::{ConversationEnd, ConversationEnded, JudgeModel};
use folklore_ingest::ExtractorBackend;
use folklore_model_jobs::Models;
use folklore_models::{Endpoint, chat::ChatProvider};

use super::Jobs;

impl Jobs {
    pub(crate) fn end_conversation(
        &self,
        conversations: &Conversations,
        mut ending: ConversationEnd,
    ) -> ApiResult<ConversationEnded> {
        let models = self.models_of(ending.judge.take())?;
        conversations.finish(ending, models)
    }

    fn models_of(&self, judge: Option<JudgeModel>) -> ApiResult<Models> {
        Ok(match judge {
            Some(judge) => self.backend_of(judge)?.plan().map(Models::requested).unwrap_or_default(),
            None => self.lesson_writer.models(),
        })
    }

    /// An API key is sent only to the exact configured or default URL, so that URL replaces an equivalent spelling.
    fn backend_of(&self, JudgeModel { provider, url, model }: JudgeModel) -> ApiResult<ExtractorBackend> {
        let configured = &self.induction.configured;
        let api = ChatProvider::named(&provider);
        let address = |url: &str| Endpoint::parse(url).ok().map(|endpoint| endpoint.join("/v1/"));
        let configured_url = if configured.provider == api { configured.url.as_deref() } else { None };
        let known = [configured_url, api.map(ChatProvider::default_url)];
        let same = known.into_iter().flatten().find(|known| address(known) == address(&url));
        let base_url = Some(same.map_or(url.clone(), String::from));
        ExtractorBackend::named(
            &provider,
            &ModelRequest { model: Some(model), base_url, ..ModelRequest::default() },
            configured,
        )
    }
}
