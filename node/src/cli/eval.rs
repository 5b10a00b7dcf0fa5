//! `folklore eval`: measure recall quality on labelled data sets. Needs no daemon or home.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use clap::Args;
use folklore_api::{ApiError, ApiResult, EmbedderInfo};
use folklore_store::search::{
    embed::{BuiltinEmbedder, Embedder},
    eval::{self, EvalOptions, Half, Interval, OWN, SYSTEMS, Set, SetError, SetReport},
};
use serde::Serialize;

use super::{
    Context,
    input::one_of,
    words::{count, table},
};

/// More resamples take minutes without improving the intervals.
const MAX_RESAMPLES: usize = 100_000;
const HALVES: [(&str, Half); 3] = [("all", Half::All), ("fitted", Half::Fitted), ("held-out", Half::HeldOut)];

#[derive(Debug, Args)]
pub(super) struct EvalArgs {
    /// Data sets: own (built in), or web-tasks, tickets, task-types and steps (need --labelled) [default: all
    /// available]
    #[arg(value_name = "SET")]
    sets: Vec<String>,
    /// Custom data set: JSON Lines of {"doc", "task", "text"} and {"query", "relevant": [DOC, ...]}; repeatable
    #[arg(long, value_name = "FILE")]
    file: Vec<PathBuf>,
    /// Directory of published test data: WebArena's tasks (web-tasks) and tau2-bench's telecom tickets (tickets) in
    /// 'retrieval', SkillRL's household memories (task-types) in 'lesson-banks', GSM8K's word problems with
    /// subquestions (steps) in 'procedural'. Sets with a missing file are reported and skipped
    #[arg(long, value_name = "DIR", env = "FOLKLORE_SHARED_DATA")]
    labelled: Option<PathBuf>,
    /// Which half of the queries to use. They are split by hash, and ranking was tuned on one half of some sets
    #[arg(long, default_value = "all", value_parser = one_of(HALVES))]
    half: Half,
    /// The embedder to evaluate
    #[arg(long, default_value = "builtin", value_parser = ["builtin", "local"])]
    embedder: String,
    /// Name or folder of the model for '--embedder local'
    #[arg(long, value_name = "MODEL")]
    embedder_model: Option<String>,
    /// Random seed for the bootstrap
    #[arg(long, value_name = "N", default_value_t = EvalOptions::default().seed)]
    seed: u64,
    /// Number of bootstrap resamples per confidence interval
    #[arg(long, value_name = "N", default_value_t = EvalOptions::default().resamples, value_parser = resamples)]
    resamples: usize,
}

fn resamples(text: &str) -> Result<usize, String> {
    let resamples = text.parse().ok().filter(|n| *n <= MAX_RESAMPLES);
    resamples.ok_or_else(|| format!("expected a number up to {MAX_RESAMPLES}"))
}

/// A set that was left out.
#[derive(Debug, Serialize)]
struct LeftOut {
    set: String,
    reason: String,
}

/// nDCG@10 over the sets.
#[derive(Debug, Serialize)]
struct Mean {
    system: &'static str,
    ndcg_10: f64,
}

/// What recall with default settings returns for a set. A share is `None` if the set has no such queries.
#[derive(Debug, Serialize)]
struct Defaults {
    set: String,
    hit_1: Option<f64>,
    bm25_hit_1: Option<f64>,
    /// The share of hit@1 that the relevance threshold costs.
    suppressed: Option<f64>,
    off_topic_answered: Option<f64>,
}

impl Defaults {
    fn of(report: &SetReport) -> Self {
        let share = |some: usize, all: usize| (all > 0).then(|| some as f64 / all as f64);
        let hit_1 = share(report.gate.on_topic_right, report.gate.on_topic);
        let ungated = |name| hit_1.and(report.systems.iter().find(|s| s.system == name)).map(|s| s.recall_1.value);
        Self {
            set: report.set.clone(),
            hit_1,
            bm25_hit_1: ungated("bm25"),
            suppressed: hit_1.zip(ungated("hybrid")).map(|(kept, all)| (1.0 - kept / all).max(0.0)),
            off_topic_answered: share(report.gate.off_topic_answered, report.gate.off_topic),
        }
    }

    fn row(&self) -> Vec<String> {
        let shares = [self.hit_1, self.bm25_hit_1, self.suppressed, self.off_topic_answered];
        let cells = shares.map(|share| share.map_or_else(|| "-".to_owned(), |share| format!("{share:.3}")));
        std::iter::once(self.set.clone()).chain(cells).collect()
    }
}

/// The output of `eval`.
#[derive(Debug, Serialize)]
struct EvalResponse {
    defaults: Vec<Defaults>,
    embedder: EmbedderInfo,
    half: Half,
    seed: u64,
    resamples: usize,
    sets: Vec<SetReport>,
    mean: Vec<Mean>,
    skipped: Vec<LeftOut>,
}

pub(super) fn run(args: EvalArgs, context: &mut Context) -> ApiResult<u8> {
    let options = EvalOptions { seed: args.seed, resamples: args.resamples, half: args.half };
    let (sets, skipped) = sets(&args)?;
    let embedder: Arc<dyn Embedder> = match (args.embedder.as_str(), args.embedder_model.as_deref()) {
        ("local", model) => folklore_embedding::local::open(model, context.progress).map_err(ApiError::failed)?,
        (_, None) => Arc::new(BuiltinEmbedder::new()),
        (_, Some(_)) => return Err(ApiError::bad_request("--embedder-model needs --embedder local")),
    };
    let mut reports = Vec::new();
    for set in &sets {
        if context.shows_progress() {
            context.out.note(&format!("evaluating {}: {}", set.name, queries(set.queries.len())));
        }
        let report = eval::evaluate(set, &embedder, &options);
        reports.push(report.map_err(|error| ApiError::failed(error.to_string()))?);
    }
    let identity = embedder.identity();
    let ndcg = |at: usize| reports.iter().filter_map(|report| Some(report.systems.get(at)?.ndcg_10.value)).sum::<f64>();
    let mean = |(at, system)| Mean { system, ndcg_10: ndcg(at) / reports.len().max(1) as f64 };
    let response = EvalResponse {
        defaults: reports.iter().map(Defaults::of).collect(),
        embedder: EmbedderInfo { name: identity.name.clone(), revision: identity.revision.clone(), dim: identity.dim },
        half: options.half,
        seed: options.seed,
        resamples: options.resamples,
        mean: SYSTEMS.into_iter().enumerate().map(mean).collect(),
        sets: reports,
        skipped,
    };
    context.show_own(&response, text)
}

/// Returns the loaded and the skipped sets. A missing set is an error if it was requested by name.
fn sets(args: &EvalArgs) -> ApiResult<(Vec<Set>, Vec<LeftOut>)> {
    let (mut sets, mut skipped) = (Vec::new(), Vec::new());
    let all = args.sets.is_empty() && args.file.is_empty();
    let known: Vec<&str> = std::iter::once(OWN).chain(eval::all_shared()).collect();
    let wanted: Vec<&str> = if all { known.clone() } else { args.sets.iter().map(String::as_str).collect() };
    for name in wanted {
        if name == OWN {
            sets.push(eval::own());
            continue;
        }
        if !known.contains(&name) {
            return Err(ApiError::not_found(format!(
                "unknown data set '{name}': choose from {}, or load your own with --file FILE",
                known.join(", ")
            )));
        }
        let set = args.labelled.as_deref().and_then(|dir| eval::shared(name, dir));
        let set =
            set.map_or_else(|| Err("it is made of published data".to_owned()), |set| set.map_err(|e| e.to_string()));
        match set {
            Ok(set) => sets.push(set),
            Err(reason) if all => {
                let reason = format!("{reason}: --labelled DIR names the directory");
                skipped.push(LeftOut { set: name.to_owned(), reason });
            }
            Err(reason) => {
                let reason =
                    format!("{name}: {reason}: --labelled DIR names the directory, and --help says what is in it");
                return Err(ApiError::not_found(reason));
            }
        }
    }
    for file in &args.file {
        sets.push(own_set(file)?);
    }
    Ok((sets, skipped))
}

fn own_set(file: &Path) -> ApiResult<Set> {
    let text = folklore_os::text::read_to_string(file)
        .map_err(|error| ApiError::not_found(format!("cannot read {}: {error}", file.display())))?;
    let name = file.file_name().and_then(|name| name.to_str()).unwrap_or("file");
    eval::read_jsonl(name, &text).map_err(|error: SetError| ApiError::bad_request(error.to_string()))
}

fn text(response: &EvalResponse) -> String {
    let header = ["default settings", "hit@1", "BM25 hit@1", "suppressed", "off-topic answered"].map(str::to_owned);
    let mut parts = vec![table([header.to_vec()].into_iter().chain(response.defaults.iter().map(Defaults::row)))];
    for report in &response.sets {
        let mut rows =
            vec![["no threshold", "recall@1", "recall@5", "recall@10", "MRR", "nDCG@10"].map(str::to_owned).to_vec()];
        for system in &report.systems {
            let figures = [system.recall_1, system.recall_5, system.recall_10, system.mrr, system.ndcg_10];
            rows.push(std::iter::once(system.system.to_owned()).chain(figures.map(interval)).collect());
        }
        let mut lines = vec![
            format!("{}: {}", report.set, report.about),
            format!("{}, {}", count(report.docs as u64, "lesson"), queries(report.queries)),
            table(rows),
            format!("hybrid gain over the better single method, nDCG@10: {}", signed(report.hybrid_gain)),
        ];
        lines.retain(|line| !line.is_empty());
        parts.push(lines.join("\n"));
    }
    if response.sets.len() > 1 {
        let means = response.mean.iter().map(|mean| format!("{} {:.3}", mean.system, mean.ndcg_10));
        parts.push(format!("mean nDCG@10: {}", means.collect::<Vec<_>>().join(", ")));
    }
    parts.extend(response.skipped.iter().map(|left| format!("left out {}: {}", left.set, left.reason)));
    parts.push(format!(
        "brackets show 95 % bootstrap intervals ({} resamples, seed {}); embedder {} {}",
        response.resamples, response.seed, response.embedder.name, response.embedder.revision
    ));
    parts.join("\n\n")
}

fn queries(n: usize) -> String {
    if n == 1 { "1 query".to_owned() } else { format!("{n} queries") }
}

fn interval(x: Interval) -> String {
    format!("{:.3} [{:.3}, {:.3}]", x.value, x.low, x.high)
}

fn signed(x: Interval) -> String {
    format!("{:+.3} [{:+.3}, {:+.3}]", x.value, x.low, x.high)
}
