//! The operations on banks, their members and their lessons that [`MemoryApi`] lacks.
//!
//! Some extend an operation of that trait. A server that is not a daemon answers those without the extension.

use super::{Action, Authorized};
use crate::api::{self, Answer, ForBank, InBank, MemoryApi};

type NewStanding = InBank<api::StandingResponse>;

impl<M: MemoryApi> Authorized<M> {
    pub(crate) async fn bank_resolve(&self, request: api::BankRequest) -> Answer<api::ResolvedBank> {
        self.blocking(Action::ReadBank, move |d| d.memory.banks().describe(request.bank.as_deref())).await
    }

    pub(crate) async fn bank_list_detailed(&self) -> Answer<api::DetailedBankList> {
        let mut detailed = api::DetailedBankList { list: self.bank_list().await?, query_only: Vec::new() };
        if self.daemon.is_some() {
            detailed.query_only = self.blocking(Action::ReadBank, |d| Ok(d.memory.banks().query_only_ids())).await?;
        }
        Ok(detailed)
    }

    pub(crate) async fn bank_use(&self, request: api::NamedBankRequest) -> Answer<api::ResolvedBank> {
        self.blocking(Action::ManageNode, move |d| d.memory.banks().pin(&request.bank)).await
    }

    pub(crate) async fn bank_members(&self, request: api::BankRequest) -> Answer<api::MemberList> {
        self.blocking(Action::ReadBank, move |d| Ok(d.memory.members(request.bank.as_deref())?.list())).await
    }

    pub(crate) async fn bank_policy(&self, request: api::BankRequest) -> Answer<api::BankPolicy> {
        self.blocking(Action::ReadBank, move |d| Ok(d.memory.members(request.bank.as_deref())?.policy())).await
    }

    pub(crate) async fn bank_policy_set(&self, request: api::PolicyUpdate) -> Answer<api::BankChange> {
        self.blocking(Action::ManageBank, move |d| d.memory.governance().set_policy(&request)).await
    }

    pub(crate) async fn bank_remove(&self, request: api::RemoveRequest) -> Answer<api::BankChange> {
        self.blocking(Action::ManageBank, move |d| d.memory.governance().remove(&request)).await
    }

    pub(crate) async fn bank_admit(&self, request: api::AdmitRequest) -> Answer<api::BankChange> {
        self.blocking(Action::ManageBank, move |d| d.memory.governance().admit(&request)).await
    }

    pub(crate) async fn bank_revoke(&self, request: api::RevokeRequest) -> Answer<api::BankChange> {
        self.blocking(Action::ManageBank, move |d| d.memory.governance().revoke(&request)).await
    }

    pub(crate) async fn bank_leave(&self, request: api::NamedBankRequest) -> Answer<api::LeftBank> {
        self.blocking(Action::ManageNode, move |d| d.memory.joining().leave(&request.bank)).await
    }

    pub(crate) async fn health(&self) -> Answer<api::NetworkHealth> {
        self.call(Action::InspectNode, self.daemon()?.memory.health()).await
    }

    pub(crate) async fn peers_drop(&self, request: api::DropPeer) -> Answer<api::DropPeer> {
        self.blocking(Action::ManageNode, move |d| d.memory.joining().drop_peer(&request.peer)).await
    }

    pub(crate) async fn review(&self, request: api::ReviewRequest) -> Answer<api::ReviewQueue> {
        self.blocking(Action::ReadBank, move |d| d.memory.review().queue(&request)).await
    }

    pub(crate) async fn endorse(&self, request: api::EndorseRequest) -> Answer<NewStanding> {
        self.blocking(Action::Endorse, move |d| d.memory.lessons().endorse(&request)).await
    }

    pub(crate) async fn dispute(&self, request: api::DisputeRequest) -> Answer<NewStanding> {
        self.blocking(Action::WriteLessons, move |d| d.memory.lessons().dispute(request)).await
    }

    pub(crate) async fn invite(&self, request: api::InviteRequest) -> Answer<api::Invited> {
        if self.daemon.is_none() && !request.has_terms() {
            let ticket = self.bank_invite(request.bank).await?;
            return Ok(api::Invited { ticket, invitation: None, warnings: Vec::new() });
        }
        self.blocking(Action::Invite, move |d| d.memory.invitations().invite(&request)).await
    }

    pub(crate) async fn show_detailed(&self, request: api::DetailedShowRequest) -> Answer<api::DetailedShow> {
        let api::DetailedShowRequest { request, bank, why } = request;
        if bank.is_none() && !why {
            return Ok(api::DetailedShow { shown: self.show(request).await?, why: None });
        }
        self.blocking(Action::ReadBank, move |d| {
            let (lessons, review) = (d.memory.lessons(), d.memory.review());
            let shown = lessons.show(&request, bank.as_deref())?;
            let why = why.then(|| review.explain(&lessons.resolve(&shown.lesson.id)?, &shown.bank, request.limit));
            Ok(api::DetailedShow { shown, why: why.transpose()? })
        })
        .await
    }

    pub(crate) async fn join(&self, request: api::JoinRequest) -> Answer<api::Joined> {
        if self.daemon.is_none() && !request.keep_default && !request.query_only {
            let joined = self.bank_join(request.ticket).await?;
            return Ok(api::Joined {
                joined,
                default_change: None,
                previous_default: None,
                query_only: false,
                notice: None,
            });
        }
        self.blocking(Action::JoinBank, move |d| d.memory.joining().join(&request)).await
    }

    pub(crate) async fn rate_in_bank(&self, request: ForBank<api::RateRequest>) -> Answer<NewStanding> {
        if self.daemon.is_none() && request.bank.is_none() {
            return Ok(InBank { response: self.rate(request.request).await?, bank: None });
        }
        self.blocking(Action::WriteLessons, move |d| d.memory.lessons().rate(request)).await
    }

    pub(crate) async fn withdraw_in_bank(&self, request: ForBank<api::WithdrawRequest>) -> Answer<NewStanding> {
        if self.daemon.is_none() && request.bank.is_none() {
            return Ok(InBank { response: self.withdraw(request.request).await?, bank: None });
        }
        self.blocking(Action::WriteLessons, move |d| d.memory.lessons().withdraw(request)).await
    }

    pub(crate) async fn forget_detailed(&self, request: api::DetailedForgetRequest) -> Answer<api::DetailedForget> {
        let api::DetailedForgetRequest { id, everywhere } = request;
        if !everywhere {
            return Ok(api::DetailedForget {
                forgotten: self.forget(api::ForgetRequest { id }).await?,
                banks: Vec::new(),
            });
        }
        self.blocking(Action::ManageNode, move |d| d.memory.lessons().forget_everywhere(&id)).await
    }

    pub(crate) async fn end_in_bank(&self, request: api::EndRequest) -> Answer<InBank<api::EndResponse>> {
        let run = request.run.clone();
        let bank = self.blocking(Action::RecordRuns, move |d| Ok((&d.memory.banks().of_run(&run)?).into())).await;
        Ok(InBank { response: self.end(request).await?, bank: bank.ok() })
    }
}
