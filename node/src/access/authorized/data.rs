//! The operations that take data out of a node, bring it back or erase it.

use std::{fs::File, io::Write};

use super::{Action, Authorized, Daemon};
use crate::{
    api::{self, Answer, ErrorCode, MemoryApi},
    memory::retention::Retention,
    transfer::{backup, bundle, cannot, export::Export},
};

/// Something that a caller can download.
pub(crate) enum Download {
    Export(api::ExportRequest),
    Bundle(api::BundleRequest),
    Backup,
}

impl Download {
    pub(crate) fn action(&self) -> Action {
        match self {
            Self::Export(_) => Action::ReadBank,
            Self::Bundle(_) => Action::UseBundles,
            Self::Backup => Action::BackUp,
        }
    }

    fn write(&self, Daemon { memory, hooks, .. }: &Daemon, out: &mut dyn Write) -> Answer<()> {
        let ingest = memory.ingest();
        match self {
            Self::Export(request) => {
                let bank = memory.bank(request.bank.as_deref())?;
                let (trusted, banks) =
                    (bank.id, if request.bank.is_some() { vec![bank] } else { memory.banks().all() });
                Export { ingest, approvals: hooks.approvals(), request, banks, trusted }.write(out)
            }
            Self::Bundle(request) => bundle::write(ingest, &memory.bank(request.bank.as_deref())?, out),
            Self::Backup => backup::write(memory.home(), ingest.store(), out),
        }
    }
}

impl<M: MemoryApi> Authorized<M> {
    /// Writes to `out` from a blocking thread.
    pub(crate) async fn download(&self, download: Download, mut out: impl Write + Send + 'static) -> Answer<()> {
        self.blocking(download.action(), move |daemon| {
            download.write(daemon, &mut out)?;
            out.flush().map_err(cannot("send the response"))
        })
        .await
    }

    /// An unnamed file in the home, to receive a bundle in.
    pub(crate) fn bundle_file(&self) -> Answer<File> {
        self.require(Action::UseBundles)?;
        tempfile::tempfile_in(self.daemon()?.memory.home().dir()).map_err(cannot("receive the bundle"))
    }

    pub(crate) async fn read_bundle(&self, file: File) -> Answer<api::BundleReport> {
        self.blocking(Action::UseBundles, move |d| bundle::read(d.memory.ingest(), &file, |id| d.memory.bank(Some(id))))
            .await
    }

    pub(crate) async fn retention(&self, request: api::RetentionRequest) -> Answer<api::RetentionReport> {
        self.blocking(Action::ManageNode, move |daemon| {
            Retention { ingest: daemon.memory.ingest().clone(), hooks: daemon.hooks.clone() }.configure(&request)
        })
        .await
    }

    /// Extends [`MemoryApi::drop_run`], which drops the copy of a peer's run, to finished runs and hook conversations.
    pub(crate) async fn drop_any_run(&self, request: api::DropRunRequest) -> Answer<api::DroppedRun> {
        let name = request.run.parse::<folklore_store::runs::log::Lease>().map_or(request.run, |lease| lease.name);
        let error = match self.drop_run(api::DropRunRequest { run: name.clone() }).await {
            Err(error)
                if self.daemon.is_some() && matches!(error.code, ErrorCode::NotFound | ErrorCode::BadRequest) =>
            {
                error
            }
            result => return result.map(|run| api::DroppedRun { run, ..Default::default() }),
        };
        let (allowed, bank) = (self.require(Action::EraseRuns), self.grant.view().bank);
        self.blocking(Action::RecordRuns, move |Daemon { memory, hooks, .. }| {
            if let Some(digest) = memory.finished_run(&name)? {
                return allowed.and_then(|()| memory.erase_run(name, digest));
            }
            let run =
                hooks.runs(true, bank)?.into_iter().find(|run| run.name == name || run.id == name).ok_or(error)?;
            allowed.and_then(|()| hooks.delete_run(&run.id))?;
            let unsaved = memory.ingest().usage().erase_errors(memory.home(), &run.task_key);
            let run = api::DropRunResponse { name: run.name, id: run.id, copy_of: String::new(), steps: run.steps };
            Ok(api::DroppedRun { run, left: Vec::from_iter(unsaved), ..Default::default() })
        })
        .await
    }
}
