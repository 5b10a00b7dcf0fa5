//! The scene in which coding agents learn from their errors, and a site that was cut off gets their fixes.

use std::time::Instant;

use serde_json::json;

use super::{
    DemoError, Outcome, Step,
    agent::{LESSON, Session, TASKS, UNUSUAL_TASK},
    millis,
    sites::{Sites, same_root},
    until,
};

/// The caller fills in `held_root` and `seconds`, which describe the end of the demo.
pub(super) async fn share_fixes(team: &Sites, say: &mut dyn FnMut(&str)) -> Step<Outcome> {
    let Sites { north, south, west, bank, .. } = team;
    let errors = TASKS.len() as u64 + 1;

    team.set_links_cut(west, true).await?;
    say("\n5. Coding agents: lessons from their own errors");
    say("\nThree other nodes serve coding agents through real hook calls, and the link to west is cut. An agent at \
         north gets past an error, and is asked why:");
    teach_at_north(team, say).await?;
    fix_errors_at_north(team).await?;
    let fixed = Instant::now();
    until("north has learned each fix", || async { Ok(north.lessons(bank).await? >= errors) }).await?;
    let connected = [north, south];
    until("south has north's lessons", || same_root(&connected, bank)).await?;
    let to_connected_site_ms = millis(fixed);
    let lessons = north.lessons(bank).await?;
    let lessons_missed = lessons.saturating_sub(west.lessons(bank).await?);

    let right_while_cut = start_at_west(team, say).await? + hit_errors_at_west(team, say).await?;
    if right_while_cut > 0 {
        return Err(DemoError::new("west received a fix while its link was cut"));
    }
    say(&format!(
        "\nIt fixes {} more errors without answering, and north learns those from its commands. South has all \
         {lessons} lessons {to_connected_site_ms} ms later. West has none.",
        TASKS.len()
    ));

    let bytes_before = west.bytes_in().await?;
    let healed = Instant::now();
    team.set_links_cut(west, false).await?;
    until("west catches up", || async { Ok(west.lessons(bank).await? == lessons && team.agree().await?) }).await?;
    let to_healed_site_ms = millis(healed);
    let catch_up_bytes = west.bytes_in().await? - bytes_before;
    say(&format!(
        "\nThe link heals, and west catches up in {to_healed_site_ms} ms and {catch_up_bytes} bytes. A new agent there \
         has the lesson before the error:"
    ));
    let briefed = start_at_west(team, say).await?;
    say("\nIn other projects, the hook answers each known error when it occurs:");
    let right_after = briefed + hit_errors_at_west(team, say).await?;
    if right_after < errors {
        return Err(DemoError::new(format!("west received the fix for only {right_after} of {errors} errors")));
    }
    Ok(Outcome {
        runs: errors,
        lessons,
        to_connected_site_ms,
        to_healed_site_ms,
        lessons_missed,
        catch_up_bytes,
        questions: errors,
        right_while_cut,
        right_after,
        held_root: String::new(),
        seconds: 0.0,
    })
}

async fn teach_at_north(team: &Sites, say: &mut dyn FnMut(&str)) -> Step<()> {
    let mut session = Session::start(&team.north, &team.bank, &UNUSUAL_TASK, &team.dir).await?;
    say(&format!("\n   $ {}\n   {}", UNUSUAL_TASK.command, session.attempt().await?.error));
    let episode = session.solve_until_asked().await?;
    UNUSUAL_TASK.solution.iter().for_each(|command| say(&format!("   $ {command}")));
    say(&format!("   folklore asks for a lesson (episode={episode})\n   agent: {LESSON}"));
    team.north.teach(&json!({"episode": episode, "content": LESSON})).await.map(drop)
}

async fn fix_errors_at_north(team: &Sites) -> Step<()> {
    for task in TASKS {
        let mut session = Session::start(&team.north, &team.bank, task, &team.dir).await?;
        session.attempt().await?;
        session.solve().await?;
    }
    Ok(())
}

/// Starts the unusual task in another clone. Returns 1 if the agent is briefed, and then never meets the error.
async fn start_at_west(team: &Sites, say: &mut dyn FnMut(&str)) -> Step<u64> {
    let (session, advice) = loop {
        let mut session = Session::start(&team.west, &team.bank, &UNUSUAL_TASK, &team.dir).await?;
        let advice = session.given.lines().find(|line| line.contains(UNUSUAL_TASK.fix)).map(str::to_owned);
        let stays_briefed = session.stays_briefed().await?;
        if !session.missed_reply {
            break (session, advice.filter(|_| stays_briefed));
        }
    };
    let Some(advice) = advice else { return Ok(0) };
    say(&format!("\n   folklore {advice}"));
    UNUSUAL_TASK.solution.iter().for_each(|command| say(&format!("   $ {command}")));
    session.solve().await.map(|()| 1)
}

/// Runs each failing command, applies the fix if the hook names it, and returns how many it named.
async fn hit_errors_at_west(team: &Sites, say: &mut dyn FnMut(&str)) -> Step<u64> {
    let mut fixed = 0;
    for task in TASKS {
        let (session, failure) = loop {
            let mut session = Session::start(&team.west, &team.bank, task, &team.dir).await?;
            let failure = session.attempt().await?;
            if !session.missed_reply {
                break (session, failure);
            }
        };
        if let Some(advice) = failure.advice.lines().rfind(|line| line.contains(task.fix)) {
            say(&format!("\n   $ {}\n   {}\n   folklore {advice}", task.command, failure.error));
            session.solve().await?;
            fixed += 1;
        }
    }
    Ok(fixed)
}
