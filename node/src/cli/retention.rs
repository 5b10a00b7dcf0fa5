//! `folklore runs retention`: show or set the limits on finished runs.

use std::{num::NonZeroU64, time::Duration};

use clap::Args;
use folklore_api::{ApiResult, CaseRetention, RetentionPolicy, RetentionReport, RetentionRequest};
use folklore_client::typed;

use super::{
    Context,
    words::{bytes, count, fields},
};

/// Erasing compacts the database, which takes minutes for a large one.
pub(super) const ERASE_TIMEOUT: Duration = Duration::from_secs(3600);

const YEAR_SECONDS: u64 = 365 * 86_400;
const TIME_UNITS: &[(&str, u64)] = &[("d", 86_400), ("w", 604_800), ("h", 3600), ("min", 60), ("s", 1)];
const SIZE_UNITS: &[(&str, u64)] = &[
    ("B", 1),
    ("kB", 1_000),
    ("MB", 1_000_000),
    ("GB", 1_000_000_000),
    ("KiB", 1 << 10),
    ("MiB", 1 << 20),
    ("GiB", 1 << 30),
];

#[derive(Debug, Args)]
pub(super) struct RetentionArgs {
    /// Erase finished runs at this age, such as 30d or 12h
    #[arg(long, value_name = "AGE", value_parser = |text: &str| quantity(text, TIME_UNITS))]
    max_age: Option<NonZeroU64>,
    /// Erase the oldest finished runs beyond this total size, such as 500MB or 2GiB
    #[arg(long, value_name = "SIZE", value_parser = |text: &str| quantity(text, SIZE_UNITS))]
    max_size: Option<NonZeroU64>,
    /// Keep the cases for precedents for a year all the same. Without this flag, new limits bind them too
    #[arg(long)]
    keep_cases: bool,
    /// Remove the current limits
    #[arg(long)]
    clear: bool,
    /// Show what the new limits would erase, and change nothing
    #[arg(long)]
    dry_run: bool,
}

/// The unit is required, and `m` is none: taking months for minutes would erase everything.
fn quantity(text: &str, units: &[(&str, u64)]) -> Result<NonZeroU64, String> {
    let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()));
    let unit = units.iter().find(|(name, _)| name.eq_ignore_ascii_case(unit.trim()));
    unit.and_then(|(_, factor)| NonZeroU64::new(factor.checked_mul(number.parse().ok()?)?)).ok_or_else(|| {
        let names: Vec<&str> = units.iter().map(|(name, _)| *name).collect();
        format!("expected a positive whole number and one of the units {}", names.join(", "))
    })
}

fn age(seconds: NonZeroU64) -> Option<String> {
    let (unit, factor) = TIME_UNITS.iter().find(|(_, factor)| seconds.get().is_multiple_of(*factor))?;
    Some(format!("{}{unit}", seconds.get() / factor))
}

/// How long runs are kept, and how to change that.
pub(super) fn summary(policy: RetentionPolicy) -> String {
    let limits = match (policy.keep_seconds.and_then(age), policy.max_bytes.map(|max| bytes(max.get()))) {
        (None, None) => return "kept for good: limit them with 'folklore runs retention --max-age 30d'".into(),
        (Some(age), None) => format!("for {age}"),
        (None, Some(size)) => format!("up to {size}"),
        (Some(age), Some(size)) => format!("for {age}, up to {size}"),
    };
    format!("kept {limits}: change that with 'folklore runs retention'")
}

/// How long the cases for precedents are kept, as in "for a year, up to 200000 an agent".
pub(super) fn case_limits(cases: &CaseRetention, policy: RetentionPolicy) -> String {
    let period = |seconds: u64| match seconds {
        YEAR_SECONDS => "a year".to_owned(),
        _ => NonZeroU64::new(seconds).and_then(age).unwrap_or("0s".into()),
    };
    let mut text = format!("for {}", period(cases.keep_seconds));
    if let Some(seconds) = cases.conversation_seconds {
        text += &format!(" (a conversation's for {}, by hooks.keep_seconds)", period(seconds));
    }
    if cases.bound && policy.max_bytes.is_some() {
        text += " or until the size limit erases its run";
    }
    format!("{text}, up to {} an agent", cases.max_per_agent)
}

fn cases_text(cases: &CaseRetention, policy: RetentionPolicy, fate: &str) -> String {
    let mut text = format!("{} for precedents, each {}", count(cases.kept, "case"), case_limits(cases, policy));
    if cases.expired > 0 {
        text += &format!("\n{} {fate}", count(cases.expired, "case"));
    }
    if policy != RetentionPolicy::default() {
        text += if cases.bound {
            "\nthe limits bind them: --keep-cases keeps them for a year"
        } else {
            "\nthey outlast their runs: a new limit applies to them too, unless it comes with --keep-cases"
        };
    }
    text
}

pub(super) async fn run(args: RetentionArgs, context: &mut Context) -> ApiResult<u8> {
    let client = context.client()?;
    let mut answer = client.post("runs/retention", &RetentionRequest::default()).await?;
    let is_change = args.clear || args.keep_cases || args.max_age.or(args.max_size).is_some();
    if is_change {
        let old = if args.clear { RetentionPolicy::default() } else { typed::<RetentionReport>(&answer)?.policy };
        let new = RetentionPolicy {
            keep_seconds: args.max_age.or(old.keep_seconds),
            max_bytes: args.max_size.or(old.max_bytes),
        };
        let request = RetentionRequest { set: Some(new), dry_run: args.dry_run, keeps_cases: args.keep_cases };
        answer = client.post_long("runs/retention", &request, ERASE_TIMEOUT).await?;
    }
    context.show(&answer, |report: &RetentionReport| {
        let fate = if is_change && !args.dry_run { "erased" } else { "over limit" };
        fields(&[
            ("max age", &report.policy.keep_seconds.and_then(age).unwrap_or("none".into())),
            ("max size", &report.policy.max_bytes.map_or("none".into(), |max| bytes(max.get()))),
            ("kept", &format!("{}, {}", count(report.kept, "finished run"), bytes(report.kept_bytes))),
            (fate, &count(report.expired, "run")),
            ("cases", &report.cases.map(|cases| cases_text(&cases, report.policy, fate)).unwrap_or_default()),
            ("warning", &report.left.join("\n")),
        ])
    })
}
