//! The route table, from which the router, the OpenAPI description and the MCP tools' calls are all served.
//!
//! A row names the action that a caller must be permitted, the service method that it calls, and how it treats
//! environments if it writes. The functions below the table are for rows that read a header, or whose options need a
//! further permission.

use std::{
    sync::{Arc, LazyLock},
    time::{Duration, Instant},
};

use axum::{
    body::Body,
    http::{Extensions, HeaderMap, StatusCode, header},
    response::Response,
};
use folklore_api::{self as api, ApiError, ApiResult, Empty};
use folklore_api_handlers::{Readable, Retention, Services};
use folklore_events::{
    BatchReply, ConversationEnd, ConversationEnded, Event, EventBatch, EventReply, FindReceipt, GatewayReply,
    GatewayRequest, MAX_EVENT_BYTES, ReceiptSearch, SaveReceipt,
};
use folklore_listener::{HttpReply, error_response, parse_json, reply, to_prometheus_text, with_type};
use folklore_privacy::resolve_references;
use folklore_scope::Environment;
use folklore_stats::ErrorSource;
use folklore_workspace::project;
use futures::FutureExt;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{
    MAX_ANSWER_BODY_BYTES, MAX_PROMPT_BODY_BYTES, MAX_RECALL_BODY_BYTES, MAX_SCANNED_BODY_BYTES, MAX_STATE_BODY_BYTES,
    MAX_STEP_BODY_BYTES, MAX_TEACH_BYTES, MAX_THREAD_BODY_BYTES,
    environments::Treatment::{ProductionOnly, Unaffected, Within, WithinNamed},
    import, openapi,
    operation::{Call, Content, Input, Route, deletion, get, post, post_async, post_input, public, streamed},
    otlp, transfer,
};
use crate::access::{
    Action::{
        self, Approve, ChooseModel, CloseEpisodes, CreateLoginLink, Endorse, EraseRuns, Explain, GradeRuns,
        InspectNode, Invite, JoinBank, LogIn, ManageBank, ManageJobs, ManageNode, NameCheckout, Pin, ReadBank,
        ReadConversations, ReadServerPath, ReadSteps, ReadTidyWork, RecordRuns, RunGit, Tidy, WriteLessons,
    },
    Authorized, Caller,
};

const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
const PROMETHEUS_TEXT: &str = "text/plain; version=0.0.4; charset=utf-8";

pub(super) static TABLE: LazyLock<Vec<Route>> = LazyLock::new(|| {
    let groups = [
        lessons,
        runs,
        learning,
        otlp::routes,
        tidy,
        transfer::routes,
        sharing,
        membership,
        mailboxes,
        dashboard,
        administration,
    ];
    groups.into_iter().flat_map(|group| group()).collect()
});

/// Calls the JSON route `/v1/{operation}` from within the daemon, and returns the body of its response.
pub(crate) async fn call(
    caller: Caller,
    environment: Option<Environment>,
    operation: &str,
    body: Vec<u8>,
) -> ApiResult<String> {
    let route = TABLE.iter().find(|route| route.operation.path.strip_prefix("/v1/") == Some(operation));
    route.ok_or_else(|| ApiError::not_found(format!("no operation {operation}")))?.call(caller, environment, body).await
}

fn lessons() -> Vec<Route> {
    vec![
        post_input::<api::RecallRequest, _, _>("/v1/recall", ReadBank, "Find lessons for a task or an error", recall)
            .body_limit(MAX_RECALL_BODY_BYTES)
            .environments(Within),
        post("/v1/context", ReadBank, "Select lessons for a prompt", context)
            .body_limit(MAX_RECALL_BODY_BYTES)
            .environments(WithinNamed),
        post("/v1/context/fill", ReadBank, "Fill in the references to a system prompt", |_, q: api::FillRequest| {
            Ok(api::FilledText { text: resolve_references(&q.text, || q.system_prompt).into_owned() })
        })
        .body_limit(MAX_PROMPT_BODY_BYTES),
        post("/v1/teach", WriteLessons, "Store a lesson", |s, q| s.lessons.teach(Some(&s.conversations), q))
            .body_limit(MAX_TEACH_BYTES)
            .environments(WithinNamed),
        post("/v1/show", ReadBank, "Show a lesson and its claims", show),
        post("/v1/list", ReadBank, "List lessons", |s, q| s.lessons.list(q)),
        post("/v1/lessons", ReadBank, "Filter and sort lessons, with dates, authors and use", |s, q| {
            s.lessons.browse(&q)
        }),
        post("/v1/lessons/edit", WriteLessons, "Reword a lesson and its copies", |s, q| s.lessons.edit(&q))
            .body_limit(MAX_TEACH_BYTES)
            .environments(Within),
        post("/v1/lessons/restore", Approve, "Preview or restore earlier versions", |s, q| {
            folklore_api_handlers::restore(s, &q)
        })
        .large_response()
        .environments(ProductionOnly),
        post("/v1/lessons/export", ReadBank, "Get a project's rules for a folder of files", |s, q| {
            s.lessons.export_folder(&q)
        })
        .body_limit(api::MAX_RULE_FOLDER_BYTES)
        .large_response(),
        post("/v1/lessons/import", WriteLessons, "Preview or apply the edits of such a folder", import_folder)
            .body_limit(api::MAX_RULE_FOLDER_BYTES)
            .large_response()
            .environments(ProductionOnly),
        deletion("/v1/lessons/remove", WriteLessons, "Remove lessons and their copies", remove)
            .body_limit(MAX_TEACH_BYTES)
            .environments(Within),
        post("/v1/rate", WriteLessons, "Rate a lesson", |s, q| s.lessons.rate(q)).environments(WithinNamed),
        post("/v1/feedback", WriteLessons, "Report which lessons mattered", |s, q| s.lessons.report(&q))
            .environments(WithinNamed),
        deletion("/v1/withdraw", WriteLessons, "Retract a lesson", |s, q| s.lessons.withdraw(q)).environments(Within),
        deletion("/v1/forget", ManageNode, "Erase a lesson's text", forget).environments(ProductionOnly),
    ]
}

fn runs() -> Vec<Route> {
    vec![
        post_input::<api::PromptedBeginRequest, _, _>("/v1/begin", RecordRuns, "Begin a run", begin)
            .body_limit(MAX_PROMPT_BODY_BYTES)
            .header("Idempotency-Key", "Random text. Repeating a request with the same key returns the same run.")
            .environments(WithinNamed),
        post("/v1/step", RecordRuns, "Record a step", |s, q| s.runs.metered_step(q))
            .body_limit(MAX_STEP_BODY_BYTES)
            .environments(Within),
        post("/v1/script", RecordRuns, "Start a script, or give it a round's results", |s, q| s.run_script(q))
            .body_limit(api::MAX_SCRIPT_BODY_BYTES)
            .environments(Within),
        post_async("/v1/end", GradeRuns, "End or grade a run, and learn from it", |s, q| s.grades().grade(q))
            .environments(WithinNamed),
        post("/v1/resume", RecordRuns, "Resume or take over a run", |s, q| {
            s.runs.resume_listed(&s.conversations, &q, s.require(ReadConversations))
        })
        .environments(Within),
        post("/v1/agents/rename", ManageNode, "Rename an agent, or join two", |s, q: api::RenameAgentRequest| {
            s.ingest.library().agents.rename(&q)
        })
        .environments(ProductionOnly),
        post("/v1/runs", ReadBank, "List runs", |s, q| s.history.list(&s.conversations, &q)),
        deletion("/v1/runs/drop", RecordRuns, "Erase a finished run, or a copy", |s, q| {
            folklore_api_handlers::drop_run(s, &s.conversations, &q, s.require(EraseRuns))
        })
        .environments(ProductionOnly),
        deletion("/v1/runs/erase", EraseRuns, "Find and erase runs, or all that has some words", |s, q| {
            folklore_api_handlers::erase(s, &s.conversations, &q, s.require(ManageNode))
        })
        .environments(ProductionOnly),
        post("/v1/runs/retention", ManageNode, "Show or set the limits on runs", |s, q| retention(s).configure(&q))
            .environments(ProductionOnly),
        post("/v1/state/read", ReadSteps, "Read an agent's saved state", |s, q| s.states.read(&q)).large_response(),
        post("/v1/state/write", RecordRuns, "Add to an agent's saved state", |s, q| s.states.write(q))
            .body_limit(MAX_STATE_BODY_BYTES)
            .environments(ProductionOnly),
        deletion("/v1/state/delete", RecordRuns, "Delete an agent's saved state", |s, q| s.threads.delete_state(&q))
            .environments(ProductionOnly),
        post("/v1/state/list", ReadSteps, "List the saved states on this node", |s, q| s.states.list(&q)),
        post("/v1/threads/read", ReadSteps, "Read a thread's checkpoints", |s, q| s.threads.read(&q))
            .large_response()
            .environments(Within),
        post("/v1/threads/chunks", ReadSteps, "Read a thread's chunks", |s, q| s.threads.chunks(&q))
            .large_response()
            .environments(Within),
        post("/v1/threads/write", RecordRuns, "Add to a thread", |s, q| s.threads.write(q))
            .body_limit(MAX_THREAD_BODY_BYTES)
            .environments(Within),
        deletion("/v1/threads/delete", RecordRuns, "Delete a thread at every member", |s, q| s.threads.delete(&q))
            .environments(Within),
        post("/v1/threads/list", ReadSteps, "List the threads on this node", |s, q| s.threads.list(&q))
            .environments(Within),
        post_async("/v1/attempts", ReadBank, "List the runs of a task", |s, q| async move { s.attempts.list(q).await }),
        post_async(
            "/v1/refine",
            RecordRuns,
            "Build a self-review prompt",
            |s, q| async move { s.attempts.refine(q).await },
        )
        .watch_reads(true)
        .environments(Within),
        post("/v1/episodes/request", RecordRuns, "Ask a run's agent for a lesson", |s, q| {
            s.attempts.lesson_request(&q)
        })
        .environments(Within),
        post_input::<Event, _, _>("/v1/hook", RecordRuns, "Record a coding agent's event", hook)
            .body_limit(MAX_EVENT_BYTES)
            .header(Event::WAIT_HEADER, "How long the caller waits. Slow searches are cut short to fit.")
            .in_turn()
            .environments(Within),
        post_input::<EventBatch, _, _>("/v1/hook/batch", RecordRuns, "Record a model request's events", hook_batch)
            .body_limit(MAX_EVENT_BYTES)
            .header(Event::WAIT_HEADER, "How long the caller waits. Slow searches are cut short to fit.")
            .in_turn()
            .environments(Within),
        post("/v1/hook/end", RecordRuns, "End a conversation with its outcome", hook_end)
            .body_limit(MAX_EVENT_BYTES)
            .environments(Within),
        post("/v1/hook/receipts/save", RecordRuns, "Save what a gateway added to a request", save_receipt)
            .environments(Within),
        post("/v1/hook/receipts/find", RecordRuns, "Find what a gateway added to a request", find_receipt)
            .environments(Within),
        post_async("/v1/hook/gateways", RecordRuns, "Order grades after the steps that gateways hold", gateway_call)
            .body_limit(MAX_EVENT_BYTES)
            .environments(Within),
        post_async("/v1/hook/why", ReadConversations, "Explain a conversation or a run", why),
        get("/v1/hook/held", InspectNode, "List dangerous lessons", |s| s.conversations.approvals.list())
            .watch_reads(true),
        post("/v1/review/discard", Approve, "Discard a lesson or a line that is pending review on this node", discard)
            .environments(ProductionOnly),
        post("/v1/hook/approve", Approve, "Approve a pending lesson", |s, q: folklore_recall::ApproveRequest| {
            if let Some(stored) = s.waiting.approve(&q)? {
                return Ok(stored);
            }
            let approval = s.curation.approve(&q)?;
            s.teacher.fallbacks().refresh_after_approval();
            if !q.local {
                s.lessons.replace_proposed(&approval.lesson.id)?;
            }
            Ok(approval)
        })
        .environments(ProductionOnly),
    ]
}

fn learning() -> Vec<Route> {
    let events = Content::of::<api::ImportLine>(import::NDJSON);
    vec![
        streamed("/v1/import", ReadServerPath, "Import files from the daemon's file system", events, |s, call| {
            import::paths(s, call).boxed()
        })
        .request(Content::json::<api::ImportRequest>())
        .environments(ProductionOnly),
        streamed("/v1/import/upload", WriteLessons, "Import files from the request body", events, |s, call| {
            import::upload(s, call).boxed()
        })
        .request(Content::of::<api::UploadManifest>("application/octet-stream"))
        .body_limit(api::MAX_UPLOAD_BYTES)
        .environments(ProductionOnly),
        post("/v1/import/private", ReadServerPath, "Import runs that no peer can fetch", import::private)
            .environments(ProductionOnly),
        get("/v1/imports", WriteLessons, "List recent imports", |s| Ok(s.importer.history())),
        deletion("/v1/import/undo", EraseRuns, "Take back what an import added", |s, q| {
            with_files_updated(s, s.importer.undo(&q)?)
        })
        .environments(ProductionOnly),
        post_async("/v1/induce", WriteLessons, "Extract lessons from runs", induce).environments(Within),
        post_async("/v1/induce/answer", WriteLessons, "Submit a model's answer to a learning prompt", induce_answer)
            .body_limit(MAX_ANSWER_BODY_BYTES)
            .environments(Within),
        get("/v1/mistakes/questions", ReadConversations, "List this site's open questions about feedback", |s| {
            Ok(api::OpenQuestions { questions: folklore_api_handlers::list(s)? })
        }),
        post_async("/v1/mistakes/answer", Approve, "Answer a question about feedback", |s, q| {
            folklore_api_handlers::answer(s.grades(), q)
        })
        .environments(Within),
        get("/v1/jobs", ReadBank, "List model jobs", |s| Ok(s.jobs.report())),
        post("/v1/jobs/retry", ManageJobs, "Retry model jobs", |s, q| s.jobs.retry(&q)).environments(Unaffected),
        deletion("/v1/jobs/drop", ManageJobs, "Drop model jobs", |s, q| s.jobs.remove(&q)).environments(ProductionOnly),
    ]
}

fn tidy() -> Vec<Route> {
    vec![
        post("/v1/tidy", ReadTidyWork, "Show the lessons that await a pass", |s, q| {
            s.tidy.work(&s.conversations, permitted_pass(s, &q)?)
        })
        .watch_reads(true),
        post("/v1/tidy/ask", Tidy, "Have the configured model plan the next batch", |s, q| {
            s.tidy.ask(&s.conversations, permitted_pass(s, &q)?)
        })
        .environments(ProductionOnly),
        post("/v1/tidy/apply", Tidy, "Preview or apply a plan", |s, q: api::ApplyPlanRequest| {
            permitted_pass(s, &q.pass)?;
            with_files_updated(s, s.tidy.apply(&s.conversations, &q)?)
        })
        .body_limit(MAX_ANSWER_BODY_BYTES)
        .environments(ProductionOnly),
        post("/v1/tidy/undo", Tidy, "Take back a project's latest pass", |s, q| {
            with_files_updated(s, s.tidy.undo(&s.conversations, permitted_pass(s, &q)?)?)
        })
        .environments(ProductionOnly),
        post("/v1/tidy/proposal", Tidy, "List the lines proposed for AGENTS.md", |s, q| {
            s.tidy.proposal(&s.conversations, permitted_pass(s, &q)?)
        })
        .environments(ProductionOnly),
    ]
}

fn sharing() -> Vec<Route> {
    vec![
        get("/v1/banks", ReadBank, "List banks", |s| s.banks.list()).watch_reads(false),
        post("/v1/bank/create", ManageNode, "Create a bank", |s, q| s.joining.create(&q)).environments(Unaffected),
        post("/v1/bank/invite", Invite, "Create a ticket for a bank", |s, q| s.invitations.invite(&q))
            .environments(Unaffected),
        post("/v1/bank/join", JoinBank, "Join a bank", |s, q| s.joining.join(&q)).environments(Unaffected),
        post("/v1/bank/use", ManageNode, "Pin the default bank", |s, q| s.banks.pin(&q)).environments(Unaffected),
        post("/v1/bank/resolve", ReadBank, "Look up a bank", |s, q| s.banks.describe(&q)),
        get("/v1/peers", InspectNode, "List peers", |s| s.peers.list()),
        get("/v1/health", InspectNode, "Show each bank's peers and lag, and the load", |s| s.admin.full_health()),
        post_async("/v1/sync", Action::Sync, "Sync with peers now", sync_peers).environments(Unaffected),
        post("/v1/block", ManageNode, "Block or unblock a peer", |s, q| s.peers.block(&q)).environments(Unaffected),
    ]
}

fn membership() -> Vec<Route> {
    vec![
        post("/v1/bank/members", ReadBank, "List members and invitations", |s, q| s.governance.members(&q)),
        post("/v1/bank/member", ReadBank, "Show what a member has taught, and its use here", |s, q| {
            s.lessons.of_peer(&q)
        }),
        post("/v1/bank/policy", ReadBank, "Show a bank's policy", |s, q| s.governance.policy(&q)),
        post("/v1/bank/policy/set", ManageBank, "Change a bank's policy", |s, q: api::PolicyUpdate| {
            if q.approval == Some(false) {
                s.ingest.proposed_removals().take_back()?;
            }
            let set = |bank| s.governance.set_policy(&api::PolicyUpdate { bank, ..q.clone() });
            let change = s.governance.in_all_shards(q.bank.clone(), set)?;
            s.teacher.release_declared().map(|()| change)
        })
        .environments(Unaffected),
        post("/v1/bank/remove", ManageBank, "Remove a member", |s, q: api::RemoveRequest| {
            s.governance
                .in_all_shards(q.bank.clone(), |bank| s.governance.remove(&api::RemoveRequest { bank, ..q.clone() }))
        })
        .environments(Unaffected),
        post("/v1/bank/admit", ManageBank, "Admit a node", |s, q: api::AdmitRequest| {
            s.governance
                .in_all_shards(q.bank.clone(), |bank| s.governance.admit(&api::AdmitRequest { bank, ..q.clone() }))
        })
        .environments(Unaffected),
        post("/v1/bank/revoke", ManageBank, "Revoke an invitation", |s, q: api::RevokeRequest| {
            s.governance
                .in_all_shards(q.bank.clone(), |bank| s.governance.revoke(&api::RevokeRequest { bank, ..q.clone() }))
        })
        .environments(Unaffected),
        post("/v1/bank/owner", Action::NameOwner, "Make a member an owner", |s, q: api::OwnerRequest| {
            s.governance
                .in_all_shards(q.bank.clone(), |bank| s.governance.name_owner(&api::OwnerRequest { bank, ..q.clone() }))
        })
        .environments(Unaffected),
        deletion("/v1/bank/leave", ManageNode, "Leave a bank", |s, q| s.teams.leave(&q)).environments(Unaffected),
        post("/v1/peers/drop", ManageNode, "Forget a peer", |s, q| s.joining.drop_peer(&q)).environments(Unaffected),
        post("/v1/review", ReadBank, "List lessons to review", review),
        post("/v1/endorse", Endorse, "Vouch for a lesson", |s, q| s.lessons.endorse(&q)).environments(Within),
        post("/v1/dispute", WriteLessons, "Mark a lesson as wrong", |s, q| {
            s.community.with_contribution(s.lessons.dispute(q)?)
        })
        .environments(Within),
    ]
}

fn mailboxes() -> Vec<Route> {
    vec![
        post("/v1/team/init", RunGit, "Start a team for a checkout", |s, q| s.teams.init(&q)).environments(Unaffected),
        post("/v1/team/join", RunGit, "Join a checkout's team", |s, q| s.teams.join(&q)).environments(Unaffected),
        post("/v1/team/status", InspectNode, "Show the banks that sync through git", |s, q| s.teams.status(&q)),
        post("/v1/team/sync", Action::Sync, "Sync with git remotes now", sync_mailboxes).environments(Unaffected),
        post("/v1/team/owner", RunGit, "Make a team's member an owner", |s, q| s.teams.name_owner(&q))
            .environments(Unaffected),
        post("/v1/team/remove", RunGit, "Remove a team's member by name", |s, q| s.teams.remove(&q))
            .environments(Unaffected),
        post("/v1/bank/follow", RunGit, "Join the public bank in a git repository", |s, q| s.community.follow(&q))
            .environments(Unaffected),
        post("/v1/bank/publish", RunGit, "Keep a public bank in a git repository", |s, q| s.community.publish(&q))
            .environments(Unaffected),
        post("/v1/bank/publish-folder", RunGit, "Publish a folder of lessons as a public bank", |s, q| {
            folklore_sharing::publish(&s.community, q)
        })
        .environments(ProductionOnly),
        post("/v1/share", ManageNode, "Contribute a lesson to a public bank", |s, q: api::ShareRequest| {
            s.community.share(&s.lessons.resolve(&q.id)?, &q)
        })
        .environments(ProductionOnly),
        post("/v1/share/playbook", ManageNode, "Publish the playbook of tools or hosts to a public bank", |s, q| {
            folklore_sharing::share(&s.community, &q)
        })
        .environments(ProductionOnly),
    ]
}

fn dashboard() -> Vec<Route> {
    vec![
        post("/v1/ui/link", CreateLoginLink, "Create a login code", |s, q| s.logins.create_link(&s.grant, &q))
            .environments(Unaffected),
        post("/v1/ui/login", LogIn, "Exchange a login code, sent as the token, for a session", |s, _: Empty| {
            s.logins.redeem(&s.grant)
        })
        .environments(Unaffected),
        post("/v1/ui/logout", ReadBank, "End the calling session", |s, _: Empty| s.logins.log_out(&s.grant))
            .watch_reads(false),
        post("/v1/cure", ReadBank, "Draft a task that removes an error's cause", |s, q| {
            s.cure(&s.conversations, &q, &error_sources(s))
        })
        .body_limit(MAX_RECALL_BODY_BYTES),
        post("/v1/mistakes", ReadBank, "List the fleet's mistakes, and whether they came back", mistakes),
        post("/v1/stats", ReadBank, "Show usage statistics", stats),
        post("/v1/stats/scanned", ManageNode, "Count the errors that a scan found", count_scanned)
            .body_limit(MAX_SCANNED_BODY_BYTES)
            .environments(ProductionOnly),
        post_async("/v1/search", ReadBank, "Recall without counting the hits as added to a prompt", search)
            .body_limit(MAX_RECALL_BODY_BYTES)
            .environments(Within),
        post("/v1/list/recent", ReadBank, "List lessons, newest first", |s, q| s.lessons.newest(q)),
        post("/v1/runs/recent", ReadBank, "List a page of runs", recent_runs),
        post("/v1/runs/show", ReadSteps, "Show a run's steps", |s, q| {
            s.history.show(&s.conversations, &q, s.require(ReadConversations))
        }),
        post("/v1/show/sources", ReadConversations, "List the runs behind a lesson", |s, q: api::SourcesRequest| {
            s.history.sources(&s.conversations, &s.lessons.resolve(&q.id)?)
        }),
        post("/v1/show/history", ReadBank, "List a lesson's versions, with their changed words", rule_history),
        post("/v1/handbooks", ReadBank, "List the projects that have lessons or runs", |s, q| {
            s.history.backfill_index(&s.conversations)?;
            s.lessons.handbooks(&q)
        }),
        post("/v1/handbook", ReadBank, "Show a project's rules, changes and pass rate", |s, q| {
            s.history.backfill_index(&s.conversations)?;
            s.lessons.handbook(&s.conversations, &q, s.require(Approve).is_ok())
        }),
        get("/v1/projects", InspectNode, "List the projects of this node", |s| s.briefings.projects(&s.conversations)),
        post("/v1/briefing", InspectNode, "Preview a project's briefing", |s, q| {
            s.briefings.preview(&s.conversations, &q, s.require(ReadConversations).is_ok())
        })
        .watch_reads(true),
        post("/v1/briefing/pin", Pin, "Pin or unpin a lesson", |s, q| {
            s.briefings.pin(&s.conversations, &s.lessons, &q)
        })
        .environments(ProductionOnly),
        post("/v1/episodes", ReadConversations, "List episodes without a lesson", |s, q| {
            s.inbox.list(&s.conversations, &q)
        }),
        post("/v1/episodes/close", CloseEpisodes, "Answer or dismiss an episode", |s, q| s.inbox.close(&q))
            .environments(ProductionOnly),
    ]
}

fn administration() -> Vec<Route> {
    let export = "Export Prometheus metrics, as OpenMetrics if the Accept header asks for it";
    vec![
        public::<Health>("/healthz", "Check that the daemon is alive", |_| reply(&Health { ok: true })),
        public::<Health>("/readyz", "Check that writes are accepted", ready),
        public::<Map<String, Value>>("/openapi.json", "Describe this API", description),
        streamed("/metrics", InspectNode, export, Content::of::<String>(PROMETHEUS_TEXT), |s, call| {
            metrics(s, call).boxed()
        }),
        get("/v1/status", ReadBank, "Show the node's status", |s| s.admin.status()).watch_reads(false),
        post("/v1/doctor", ManageNode, "Run health checks", |s, q| {
            let last_run = Vec::from_iter(s.history.check_last_run(&s.conversations));
            let precedents = Vec::from_iter(s.history.check_precedents(retention(s).limits_cases()));
            let grades = Vec::from_iter(s.grade_outbox.check(&s.banks));
            s.admin.doctor(q, [last_run, precedents, grades, s.waiting.checks()?, s.tokens.problems()].concat())
        })
        .environments(Unaffected),
        get("/v1/tokens", ManageNode, "List tokens", |s| Ok(api::TokenList { tokens: s.tokens.list() })),
        post("/v1/token/create", ManageNode, "Create a token", |s, q| s.tokens.create(s, q)).environments(Unaffected),
        post("/v1/token/revoke", ManageNode, "Revoke a token", revoke_token).environments(Unaffected),
    ]
}

fn retention(s: &Authorized) -> Retention {
    Retention::new(s, s.conversations.clone())
}

/// A query that names a run records its results in that run.
fn require_query(s: &Authorized, explain: bool, run: Option<&String>) -> ApiResult<()> {
    explain.then_some(Explain).into_iter().chain(run.map(|_| RecordRuns)).try_for_each(|action| s.require(action))
}

async fn recall(s: Authorized, input: Input) -> ApiResult<api::RecallResponse> {
    #[derive(Deserialize)]
    struct Explicit {
        scope: Option<api::Scope>,
    }
    let request: api::RecallRequest = parse_json(&input.body)?;
    require_query(&s, request.explain, request.run.as_ref())?;
    let has_scope = parse_json::<Explicit>(&input.body)?.scope.is_some();
    s.recall.answer(if has_scope { request.with_explicit_scope() } else { request }).await
}

async fn search(s: Authorized, request: api::RecallRequest) -> ApiResult<api::RecallResponse> {
    require_query(&s, request.explain, request.run.as_ref())?;
    s.memory.search(request).await
}

fn context(s: &Authorized, mut request: api::ContextRequest) -> ApiResult<api::ContextResponse> {
    require_query(s, false, request.run.as_ref())?;
    // The run of a read-only token will never be recorded, so no trial may deny it a lesson.
    if request.upcoming_run.is_some() && s.require(RecordRuns).is_err() {
        request.upcoming_run = None;
    }
    s.contexts.select(&request)
}

async fn hook(s: Authorized, input: Input) -> ApiResult<EventReply> {
    let deadline = reply_deadline(&input.headers)?;
    s.blocking(move |s| {
        let mut event = s.confine(parse_json(&input.body)?)?;
        event.deadline = deadline;
        s.conversations.handle_graded(event)
    })
    .await
}

async fn hook_batch(s: Authorized, input: Input) -> ApiResult<BatchReply> {
    let deadline = reply_deadline(&input.headers)?;
    s.blocking(move |s| {
        let EventBatch { scope, events, lookup, receipts } = parse_json(&input.body)?;
        let scope = s.confine(Event::probe(scope.bank, scope.confined))?;
        for saved in receipts {
            s.conversations.receipts.save_receipt(&scope, &saved.keys, saved.receipt)?;
        }
        let events = events.into_iter().map(|event| s.confine(Event { deadline, ..event }));
        s.conversations.handle_batch(&scope, lookup, events.collect::<ApiResult<_>>()?)
    })
    .await
}

fn reply_deadline(headers: &HeaderMap) -> ApiResult<Option<Instant>> {
    let name = Event::WAIT_HEADER;
    let Some(value) = headers.get(name) else { return Ok(None) };
    match value.to_str().ok().and_then(|text| text.parse().ok()) {
        Some(wait_ms) => Ok(Instant::now().checked_add(Duration::from_millis(wait_ms))),
        None => Err(ApiError::bad_request(format!("{name} must be a whole number of milliseconds"))),
    }
}

fn hook_end(s: &Authorized, ending: ConversationEnd) -> ApiResult<ConversationEnded> {
    ending.judge.iter().try_for_each(|_| s.require(ChooseModel))?;
    s.grades().end_for_gateway(ConversationEnd { event: s.confine(ending.event)?, ..ending })
}

async fn gateway_call(
    s: Authorized,
    GatewayRequest { scope, gateway, call }: GatewayRequest,
) -> ApiResult<GatewayReply> {
    let probe = s.blocking(move |s| s.confine(Event::probe(scope.bank, scope.confined))).await?;
    s.grades().answer_gateway(probe.origin, gateway, call).await
}

fn save_receipt(s: &Authorized, SaveReceipt { scope, keys, receipt }: SaveReceipt) -> ApiResult<Empty> {
    let scope = s.confine(Event::probe(scope.bank, scope.confined))?;
    s.conversations.receipts.save_receipt(&scope, &keys, receipt).map(|()| Empty {})
}

fn find_receipt(s: &Authorized, FindReceipt { scope, keys, or_begin }: FindReceipt) -> ApiResult<ReceiptSearch> {
    let scope = s.confine(Event::probe(scope.bank, scope.confined))?;
    match or_begin {
        Some(first) => s.conversations.receipts.join_run(&scope, &keys, first),
        None => s.conversations.receipts.find_receipt(&scope, &keys),
    }
}

fn review(s: &Authorized, request: api::ReviewRequest) -> ApiResult<api::ReviewQueue> {
    let may_see_words = s.require(Approve).is_ok();
    let unstored = if may_see_words { Some(s.waiting.review_items(&request)?) } else { None };
    s.admin.review_queue(&request, unstored)
}

/// Only its own site can explain a run, so the error for another site's run names that site.
async fn why(s: Authorized, request: api::WhyRequest) -> ApiResult<api::WhyResponse> {
    let name = request.conversation.clone();
    let answer = s.blocking(move |s| s.history.why(&s.conversations, &request)).await;
    if answer.as_ref().is_err_and(|error| error.code == api::ErrorCode::NotFound)
        && let Some(name) = name
        && let Ok(Some(site)) = s.grades().site_of(&name).await
    {
        return Err(api::ApiError::not_found(format!("this run is at site {site}: repeat the command there")));
    }
    answer
}

/// Needs the same permission as approval, because a dashboard login may not call `forget`.
fn discard(s: &Authorized, request: api::WaitingLessonId) -> ApiResult<api::WaitingLessonId> {
    match s.waiting.discard(&request.id)? {
        Some(discarded) => Ok(api::WaitingLessonId { id: discarded.id }),
        None => Err(api::ApiError::not_found("no such lesson is pending review: see 'folklore review'")),
    }
}

/// The first attempt disables the token at once, because the reserve may be lent to a long deletion.
fn revoke_token(s: &Authorized, request: api::TokenRevokeRequest) -> ApiResult<api::TokenInfo> {
    match s.tokens.revoke(&request) {
        Err(error) if error.code == api::ErrorCode::Failed => {
            s.ingest.store().with_reserve(|| s.tokens.revoke(&request))
        }
        answer => answer,
    }
}

fn forget(s: &Authorized, request: api::ForgetRequest) -> ApiResult<api::ForgetResponse> {
    if let Some(discarded) = s.waiting.discard(&request.id)? {
        return Ok(discarded);
    }
    let mut answer = s.lessons.forget(&request)?;
    if let Some(warning) = erase_copies(s) {
        answer.left.push(warning);
        answer.incomplete = true;
    }
    Ok(answer)
}

fn remove(s: &Authorized, request: api::RemoveLessonsRequest) -> ApiResult<api::RemovedLessons> {
    let mut answer = s.lessons.remove(request, s.require(ManageNode))?;
    if answer.removed.iter().any(|lesson| lesson.effect == api::RemovalEffect::Forgotten) {
        answer.left.extend(erase_copies(s));
    }
    Ok(answer)
}

fn import_folder(s: &Authorized, folder: api::RuleFolder) -> ApiResult<api::FolderImport> {
    let mut answer = s.lessons.import_folder(&folder, s.require(ManageNode))?;
    if answer.applied && answer.changes.iter().any(|change| change.action == api::FileAction::EraseHere) {
        answer.warnings.extend(erase_copies(s));
    }
    Ok(answer)
}

/// Returns a warning if that fails.
fn erase_copies(s: &Authorized) -> Option<String> {
    let error = s.conversations.erase_copies().err()?;
    Some(format!("the text may still be in a gateway's receipts or a lesson that is pending review: {error}"))
}

/// Holds back the `response` to a request that withdraws lessons until a sandbox's lesson files show that.
fn with_files_updated<T>(s: &Authorized, response: T) -> ApiResult<T> {
    s.lessons.update_lesson_files()?;
    Ok(response)
}

fn permitted_pass<'q>(s: &Authorized, request: &'q api::TidyRequest) -> ApiResult<&'q api::TidyRequest> {
    if request.checkout.is_some() {
        s.require(NameCheckout)?;
    }
    Ok(request)
}

fn sync_mailboxes(s: &Authorized, request: api::MailboxRequest) -> ApiResult<api::MailboxList> {
    // Variables such as GIT_SSH_COMMAND name programs to run.
    if !request.environment.0.is_empty() {
        s.require(RunGit)?;
    }
    s.conversations.flush(s.teams.is_ci())?;
    publish_results(s);
    let response = s.teams.sync(&request)?;
    erase_copies_after_sync(s);
    Ok(response)
}

async fn sync_peers(s: Authorized, request: api::SyncRequest) -> ApiResult<api::SyncResponse> {
    let publish = |s: &Authorized| {
        publish_results(s);
        Ok(())
    };
    s.blocking(publish).await?;
    let response = s.peers.sync(request.clone()).await?;
    // A restored node may just have got its earlier results back, which change the totals that it has sent.
    let recovered = s.blocking(|s: &Authorized| s.ingest.results().recover()).await;
    let recovered = recovered.inspect_err(|error| tracing::warn!(%error, "cannot recover this node's results yet"));
    let response =
        if recovered.unwrap_or(false) && response.complete { s.peers.sync(request).await? } else { response };
    let erase = |s: &Authorized| {
        erase_copies_after_sync(s);
        Ok(())
    };
    s.blocking(erase).await.map(|()| response)
}

/// The daemon's upkeep tries again after a failure.
fn erase_copies_after_sync(s: &Authorized) {
    if let Some(warning) = erase_copies(s) {
        tracing::warn!(warning, "cannot finish an erasure yet");
    }
}

/// A node that cannot write must still sync what it has.
fn publish_results(s: &Services) {
    if let Err(error) = s.ingest.results().publish_graded() {
        tracing::warn!(%error, "cannot publish the results of runs yet");
    }
}

async fn begin(s: Authorized, input: Input) -> ApiResult<api::BeginResponse> {
    let (request, key) = (parse_json(&input.body)?, idempotency_key(&input.headers)?);
    s.blocking(move |s| s.runs.begin(request, key.as_deref())).await
}

fn idempotency_key(headers: &HeaderMap) -> ApiResult<Option<String>> {
    match headers.get("idempotency-key").map(|key| key.to_str()) {
        None => Ok(None),
        Some(Ok(key)) if !key.is_empty() => Ok(Some(key.into())),
        Some(_) => Err(ApiError::bad_request("the Idempotency-Key header must be non-empty ASCII text")),
    }
}

async fn induce(s: Authorized, request: api::InduceRequest) -> ApiResult<api::InduceResponse> {
    // Exhaustive, so that a new option must be classified here.
    let api::ModelRequest { model, base_url, judge: _, procedures: _, prompt_bytes: _ } = &request.model;
    if model.is_some() || base_url.is_some() {
        s.require(ChooseModel)?;
    }
    s.inducer.induce(request).await
}

async fn induce_answer(s: Authorized, request: api::InduceAnswerRequest) -> ApiResult<api::InduceAnswerResponse> {
    s.inducer.induce_answer(request).await
}

/// An error line is part of a step, and needs the same permission.
fn error_sources(s: &Authorized) -> Vec<ErrorSource> {
    let sources = [
        (ErrorSource::Query, ReadSteps),
        (ErrorSource::Run, ReadSteps),
        (ErrorSource::Conversation, ReadConversations),
    ];
    sources.into_iter().filter(|it| s.require(it.1).is_ok()).map(|(source, _)| source).collect()
}

fn show(s: &Authorized, request: api::ShowRequest) -> ApiResult<api::ShowResponse> {
    if s.require(ReadConversations).is_err() {
        return s.lessons.show(request, None);
    }
    s.lessons.show(request, Some(&|id| s.history.teaching_runs(&s.conversations, id)))
}

fn rule_history(s: &Authorized, request: api::RuleHistoryRequest) -> ApiResult<api::RuleHistory> {
    if s.require(ReadConversations).is_err() {
        return s.lessons.history(&request, None);
    }
    let mut supporters = s.history.supporters(&s.conversations)?;
    s.lessons.history(&request, Some(&mut |bank, id, limit| supporters.of(bank, id, limit)))
}

fn recent_runs(s: &Authorized, request: api::RecentRunsRequest) -> ApiResult<api::RecentRuns> {
    let recorded_runs = s.require(ReadSteps).is_ok();
    let conversations = s.require(ReadConversations).is_ok();
    let lesson = request.lesson.as_deref().map(|id| s.lessons.resolve(id)).transpose()?;
    s.history.recent(&s.conversations, &request, lesson, Readable { recorded_runs, conversations })
}

fn stats(s: &Authorized, request: api::StatsRequest) -> ApiResult<api::Stats> {
    s.history.backfill_index(&s.conversations)?;
    s.stats(&s.conversations.approvals, &request, &error_sources(s))
}

fn mistakes(s: &Authorized, request: api::MistakesRequest) -> ApiResult<api::MistakesReport> {
    s.mistakes(&request, s.require(ReadConversations).is_ok())
}

fn count_scanned(s: &Authorized, request: api::ScannedErrors) -> ApiResult<Empty> {
    let bank = s.banks.resolve(Some(&request.bank))?;
    let project = request.project.and_then(|name| project::tags(&name, &[]).into_iter().next());
    s.ingest.usage().scanned(&s.banks.home, bank.id, &project.unwrap_or_default(), request.errors)?;
    Ok(Empty {})
}

/// Responds with the metrics, in the format that the client accepts.
async fn metrics(s: Authorized, call: Call) -> HttpReply {
    let encode = async move { s.call(false, s.blocking(|s| s.metrics())).await };
    let text = call.calls.run(encode.boxed()).await?;
    let mut accepted = call.headers.get_all(header::ACCEPT).iter().filter_map(|value| value.to_str().ok());
    Ok(if accepted.any(|types| types.contains("application/openmetrics-text")) {
        with_type(StatusCode::OK, OPEN_METRICS, text.into())
    } else {
        with_type(StatusCode::OK, PROMETHEUS_TEXT, to_prometheus_text(&text).into())
    })
}

/// Response of `/healthz` and `/readyz`.
#[derive(Serialize, JsonSchema)]
struct Health {
    /// Always true.
    ok: bool,
}

/// A request extension that tells why the node should be sent no traffic.
#[derive(Clone)]
pub(super) struct Readiness(pub Arc<dyn Fn() -> Option<&'static str> + Send + Sync>);

fn ready(extensions: &Extensions) -> Response {
    match extensions.get::<Readiness>().and_then(|readiness| readiness.0()) {
        None => reply(&Health { ok: true }),
        Some(reason) => error_response(ApiError::unavailable(format!("{reason}: run 'folklore doctor'"))),
    }
}

fn description(_: &Extensions) -> Response {
    static JSON: LazyLock<String> = LazyLock::new(|| openapi::document(&TABLE).to_string());
    with_type(StatusCode::OK, "application/json", Body::from(JSON.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn undeclared(routes: &[Route]) -> Vec<&'static str> {
        let silent = routes.iter().filter(|route| route.writes() && route.operation.environments.is_none());
        silent.map(|route| route.operation.path).collect()
    }

    #[test]
    fn every_route_that_writes_says_how_it_treats_environments() {
        assert_eq!(undeclared(&TABLE), [""; 0], "add `.environments(…)` to these rows");
        let forgetful = post("/v1/new", WriteLessons, "Change a lesson", |_, _: Empty| Ok(Empty {}));
        assert_eq!(undeclared(&[forgetful]), ["/v1/new"]);
    }
}
