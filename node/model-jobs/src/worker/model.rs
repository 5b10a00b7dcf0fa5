//! The model behind a job's target: a chat API, or the user's own client.

use std::{path::PathBuf, time::Duration};

use super::Induction;
use folklore_config::Target;
use folklore_models::{chat::ChatModel, headless::ClientModel};

pub(super) enum Model {
    Api(Box<ChatModel>),
    Client(ClientModel),
}

impl Model {
    /// A client gets its temporary folders in `scratch`.
    pub fn open(induction: &Induction, target: &Target, scratch: PathBuf) -> Result<Self, String> {
        if let Some(model) = induction.tuning.client(target, scratch) {
            return Ok(Self::Client(model));
        }
        let model = target.open(&induction.configured, |name| std::env::var(name).ok())?;
        let model = model.sharing(induction.manner(target)).with_sampling(induction.tuning.sampling(target));
        Ok(Self::Api(Box::new(model)))
    }

    pub fn api(&self) -> Option<&ChatModel> {
        match self {
            Self::Api(model) => Some(model),
            Self::Client(_) => None,
        }
    }

    /// The wait that the service asked for.
    pub fn retry_delay(&self) -> Duration {
        self.api().map(ChatModel::retry_delay).unwrap_or_default()
    }
}
