//! Stores a hook conversation as a finished run, and queues the model's jobs about it.

use folklore_protocol::Outcome;
use folklore_store::run::{MAX_STEP_TEXT_BYTES, Step, digest_hex};

use super::Jobs;
use crate::{
    api::{Answer, ModelRequest},
    banks::archive,
    conversations::{Conversations, Ended, Ending, Finished, Judge},
    learning::{
        induction::Ask,
        ingest::{Backend, unattended},
    },
    privacy::sanitize::Redactions,
    service::{ChatProvider, Endpoint},
};

impl Jobs {
    /// Without a judge, a labelled run goes to the configured model, or else to the rules for outcomes. Its fixes were
    /// learned and counted while it ran.
    pub fn end_conversation(
        &self,
        conversations: &Conversations,
        Ending { mut event, answer, judge }: Ending,
    ) -> Answer<Ended> {
        let has_judge = judge.is_some();
        let backend = match judge {
            Some(judge) => self.backend_of(judge)?,
            None => Backend::for_ended_runs(&self.induction),
        };
        let judging = match &backend {
            Backend::Model(plan) if has_judge => Some(plan),
            _ => None,
        };
        event.said.extend(answer.clone());
        let finished = conversations.finish(event, judging)?;
        let outcome = finished.as_ref().map_or(Outcome::Unknown, |it| it.run.outcome.status.into());
        let is_labelled = outcome != Outcome::Unknown;
        // An unlabelled conversation that has only an answer is not worth two more model calls.
        let is_wanted = |it: &Finished| is_labelled || (has_judge && !it.run.steps.is_empty());
        let Some(Finished { bank, mut run }) = finished.filter(is_wanted) else {
            return Ok(Ended::default());
        };
        run.steps.extend(answer.map(|text| Step::message(&text)));
        // The rules for outcomes skip a coding run, whose patch decides it.
        if unattended::has_only_tool_calls(&run) {
            run.domain.clear();
        }
        run.tidy();
        Redactions::default().sanitize_run(&mut run, MAX_STEP_TEXT_BYTES);
        let digest = archive::run_in_bank(&bank, &run.digest());
        let stored = self.banks.store.run_outcome(&digest);
        let gains_label = stored == Some(Outcome::Unknown) && is_labelled;
        if stored.is_none() || gains_label {
            let mut pipeline = self.ingest.pipeline(bank);
            pipeline.add_row(archive::row(&bank, digest, &run));
            if let Backend::Model(plan) = &backend
                && (plan.judge || is_labelled)
            {
                pipeline.add_job(plan.work(bank, Ask::Lessons, vec![digest]), &[]);
            }
            let is_by_rules = backend == Backend::Extractive;
            if is_by_rules {
                pipeline.extract_labelled(&run);
            }
            pipeline.finish()?;
            if is_by_rules {
                self.ingest.contrast_task(&bank, &run.task_key)?;
            }
        }
        Ok(Ended { run: Some(digest_hex(&digest)) })
    }

    /// An API key is sent only to the exact configured or default URL, so that URL replaces an equivalent spelling.
    fn backend_of(&self, Judge { provider, url, model }: Judge) -> Answer<Backend> {
        let configured = &self.induction.configured;
        let api = ChatProvider::named(&provider);
        let address = |url: &str| Endpoint::parse(url).ok().map(|endpoint| endpoint.join("/v1/"));
        let configured_url = if configured.provider == api { configured.url.as_deref() } else { None };
        let known = [configured_url, api.map(ChatProvider::default_url)];
        let same = known.into_iter().flatten().find(|known| address(known) == address(&url));
        let base_url = Some(same.map_or(url.clone(), String::from));
        Backend::named(&provider, &ModelRequest { model: Some(model), base_url, ..ModelRequest::default() }, configured)
    }
}
