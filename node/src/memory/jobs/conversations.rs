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
        let backend = judge.map_or_else(|| Ok(Backend::for_ended_runs(&self.induction)), |it| self.backend_of(it))?;
        let judging = match &backend {
            Backend::Model(plan) if has_judge => Some(plan),
            _ => None,
        };
        event.said.extend(answer.clone());
        let finished = conversations.finish(event, judging)?;
        let outcome = finished.as_ref().map_or(Outcome::Unknown, |it| it.run.outcome.status.into());
        // A single answer without a label is not worth two more calls.
        let is_wanted = |it: &Finished| outcome != Outcome::Unknown || has_judge && !it.run.steps.is_empty();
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
        if stored.is_none() || stored == Some(Outcome::Unknown) && outcome != Outcome::Unknown {
            let mut pipeline = self.ingest.pipeline(bank);
            pipeline.add_row(archive::row(&bank, digest, &run));
            if let Backend::Model(plan) = &backend
                && (plan.judge || outcome != Outcome::Unknown)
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

    /// A key goes only to a URL that is spelled as in the configuration, so another spelling is replaced by that one.
    fn backend_of(&self, Judge { provider, url, model }: Judge) -> Answer<Backend> {
        let (configured, api) = (&self.induction.configured, ChatProvider::named(&provider));
        let address = |url: &str| Endpoint::parse(url).ok().map(|endpoint| endpoint.join("/v1/"));
        let known =
            [configured.url.as_deref().filter(|_| configured.provider == api), api.map(ChatProvider::default_url)];
        let same = known.into_iter().flatten().find(|known| address(known) == address(&url));
        let base_url = Some(same.map_or(url.clone(), String::from));
        Backend::named(&provider, &ModelRequest { model: Some(model), base_url, ..ModelRequest::default() }, configured)
    }
}
