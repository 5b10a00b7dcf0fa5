//! Names places for the writer, and checks that its runs were at the place which it gives a lesson.

use std::collections::BTreeSet;

use folklore_formats::brief;
use folklore_model_jobs::tool_of;
use folklore_recall::is_usual;
use folklore_scope::{Host, Place};

use crate::{
    reflection::{KnownLesson, Note, Reflection},
    visits::Visits,
};

/// A place as the writer names it in its answer.
pub(super) fn label(place: &Place, visits: &Visits) -> String {
    match place {
        Place::Agent => "agent".into(),
        Place::Tools(tools) => format!("tools {}", tools.names().join(", ")),
        Place::Host(host) => {
            let visit = visits.hosts.iter().find(|visit| visit.host == *host);
            format!("host {}", visit.map(|visit| visit.label.as_str()).or(host.name()).unwrap_or("internal"))
        }
    }
}

/// The prompt's list of hosts. Empty if the runs have visited none.
pub(super) fn render_hosts(visits: &Visits) -> String {
    let mut text = String::new();
    for visit in &visits.hosts {
        let runs = Vec::from_iter(visit.runs.iter().map(usize::to_string));
        text += &format!("{}, in run {}\n", visit.label, runs.join(", "));
    }
    if text.is_empty() { text } else { format!("THE HOSTS THAT THE RUNS VISITED\n{text}\n") }
}

/// Gives a note the place that its writer has `stated`.
pub(super) fn assign(note: &mut Note, stated: &str, old: &[&KnownLesson], shown: &Reflection) -> Result<(), String> {
    let visits = Visits::of(&shown.input);
    let stated = stated.trim();
    let place = match old.iter().find(|it| it.place_label == stated) {
        Some(kept) => kept.place.clone(),
        None if stated.is_empty() => unstated(note, old, &visits),
        None => parse(stated, &visits, shown)?,
    };
    note.is_usual_host = match &place {
        Place::Host(host) if visits.count(host) > 0 => is_usual(visits.count(host), visits.runs),
        Place::Host(_) => old.iter().any(|it| it.is_usual_host),
        Place::Agent | Place::Tools(_) => false,
    };
    note.place = Some(match place {
        // The runs may have had a later version of the tools.
        Place::Tools(tools) => {
            Place::Tools(shown.input.source.tool_fingerprints.set_of(tools.names()).unwrap_or(tools))
        }
        place => place,
    });
    Ok(())
}

/// A note stays where its lessons were. Otherwise it is the agent's, unless it names just one of the visited hosts.
fn unstated(note: &Note, old: &[&KnownLesson], visits: &Visits) -> Place {
    if let Some(first) = old.first().filter(|first| first.place != Place::Agent) {
        let is_shared = old.iter().all(|it| it.place.is_like(&first.place));
        return if is_shared { first.place.clone() } else { Place::Agent };
    }
    let mut named = Host::named_in(&format!("{}\n{}", note.title, note.text));
    named.retain(|host| visits.count(host) > 0);
    let covers_all = |host: &&Host| named.iter().all(|other| other.and_parents().contains(host));
    named.iter().find(covers_all).map_or(Place::Agent, |host| Place::Host(host.clone()))
}

/// Reads `agent`, `host NAME` or `tools NAME, NAME`. A model may leave out the first word.
fn parse(stated: &str, visits: &Visits, shown: &Reflection) -> Result<Place, String> {
    let words = stated.split([' ', ',', '`', '"']).map(|word| word.trim_end_matches(':'));
    let is_keyword = |word: &str| ["", "the", "and", "host", "tool", "tools"].contains(&word.to_lowercase().as_str());
    let names = Vec::from_iter(words.filter(|word| !is_keyword(word)).map(String::from));
    let called = BTreeSet::from_iter(shown.input.transcripts().flat_map(|run| &run.steps).filter_map(tool_of));
    let known = shown.known.iter().find(|it| it.place_label == stated).map(|it| &it.place);
    match &names[..] {
        [name] if name.eq_ignore_ascii_case("agent") => Ok(Place::Agent),
        [_, ..] if names.iter().all(|name| called.contains(name.as_str())) => {
            // A tool that has only a name cannot be told from another agent's.
            Ok(shown.input.source.tool_fingerprints.set_of(&names).map_or(Place::Agent, Place::Tools))
        }
        _ => {
            let host = if let [name] = &names[..] { visits.named(name).map(Place::Host) } else { None };
            host.or(known.cloned()).ok_or_else(|| {
                format!(
                    "no run was at the place {:?}: give \"agent\", tools that were called, or one listed host",
                    brief(stated)
                )
            })
        }
    }
}
