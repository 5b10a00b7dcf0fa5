//! One project's rules as text for a prompt, in the words that a gateway gives to its agents.

use std::{
    collections::BTreeSet,
    fs,
    io::{self, Write},
    path::Path,
};

use folklore_api::{ApiResult, BankListResponse, LessonLine};
use folklore_client::typed;
use folklore_recall::compact;
use folklore_scope::Place;
use folklore_sharing::markdown;

use super::{Lessons, writer};
use crate::cli::{
    Context,
    files::{is_stdio, replacement},
};

/// The names of the banks that strangers may teach in.
pub(super) async fn public_banks(context: &Context) -> ApiResult<BTreeSet<String>> {
    let banks: BankListResponse = typed(&context.client()?.get("banks").await?)?;
    Ok(banks.banks.into_iter().filter(|bank| bank.public).map(|bank| bank.name).collect())
}

/// Only a file gets the markers by which the next export replaces this one.
pub(super) async fn write(lessons: &mut Lessons, public_banks: &BTreeSet<String>, path: &Path) -> io::Result<()> {
    let mut teams = Vec::new();
    let mut strangers = Vec::new();
    while let Some(line) = lessons.next().await? {
        let is_public = line.bank.as_ref().is_some_and(|bank| public_banks.contains(bank));
        if is_public {
            strangers.push(*line);
        } else {
            teams.push(*line);
        }
    }
    let text = section("Rules", &teams, true) + &section("Notes", &strangers, false);
    let file = (!is_stdio(path)).then(|| replacement(path)).transpose()?;
    let (before, after) = match file {
        None => Default::default(),
        Some(_) if path.exists() => markdown::around_section(&fs::read_to_string(path)?)?,
        Some(_) => markdown::around_section("")?,
    };
    let mut out = writer(file.as_ref())?;
    write!(out, "{before}{text}{after}")?;
    out.flush()?;
    file.map(folklore_os::Replacement::commit).transpose().map(drop)
}

/// The agent that a lesson belongs to. A tool's or a host's part was only learned from one.
fn owner(line: &LessonLine) -> Option<&str> {
    if Place::of(&line.fields.tags) == Place::Agent { line.agent_name() } else { None }
}

fn section(title: &str, lines: &[LessonLine], is_teams: bool) -> String {
    if lines.is_empty() {
        return String::new();
    }
    let about = compact::about(is_teams, lines.iter().map(|line| &line.fields));
    let mut text = format!("## {title} from Folklore\n\nThese are {about}.\n\n");
    let has_several_agents = BTreeSet::from_iter(lines.iter().filter_map(owner)).len() > 1;
    for (line, number) in lines.iter().zip(1..) {
        let mut advice = compact::whole_advice(&line.fields);
        if has_several_agents && let Some(name) = owner(line) {
            advice = format!("Only for the agent {name}:\n{advice}");
        }
        let advice = markdown::without_commands(&advice);
        text += &format!("### {number}\n\n{}\n\n", markdown::code_block(&advice));
    }
    text
}
