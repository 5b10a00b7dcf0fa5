//! What the links to all of a node's mailboxes share.

use std::path::PathBuf;

use folklore_api::GitEnvironment;
use folklore_config::{MailboxLocation, MailboxSettings};
use folklore_ingest::Ingest;
use folklore_net::NetworkHandle;
use folklore_os::private;
use folklore_recall::Approvals;
use folklore_workspace::ProjectHistory;
use tokio_util::sync::CancellationToken;

use super::{error::Result, git::Git, repository::Repository, schedule::PushLog};

pub(super) struct Context {
    /// The folder with the copies of all mailboxes.
    pub dir: PathBuf,
    pub ingest: Ingest,
    pub approvals: Approvals,
    pub network: NetworkHandle,
    pub options: MailboxSettings,
    pub pushes: PushLog,
    pub stop: CancellationToken,
    pub history: ProjectHistory,
}

impl Context {
    /// An empty `environment` stands for the daemon's own.
    pub fn git(&self, environment: &GitEnvironment, is_ci: bool) -> Result<Git> {
        private::create_dir(&self.dir)?;
        let environment = if environment.0.is_empty() { GitEnvironment::current() } else { environment.clone() };
        Ok(Git::new(environment, is_ci || self.options.askpass, &self.dir, &self.stop))
    }

    pub fn copy_dir(&self, location: &MailboxLocation) -> PathBuf {
        self.dir.join(location.key())
    }

    /// Opens this node's copy of a mailbox.
    pub fn open(&self, location: &MailboxLocation, environment: &GitEnvironment, is_ci: bool) -> Result<Repository> {
        Repository::open(self.git(environment, is_ci)?, &self.copy_dir(location), location, &self.options.committer)
    }
}
