//! The Folklore node: the daemon and the `folklore` command.
//!
//! `docs/internals/architecture.md` describes the parts. Each imports only from those listed after it.
//!
//! | part | job |
//! | --- | --- |
//! | [`cli`], `demo`, `backtest` | the subcommands |
//! | [`daemon`] | starts and stops everything below |
//! | `migrations` | converts what earlier releases have left in a home |
//! | `interfaces` | HTTP, MCP, hooks and the gateway |
//! | `memory` | answers requests about lessons and runs, by combining the parts below |
//! | `conversations` | follows what an agent does, and replies with lessons and requests |
//! | `advisor` | decides what a run is given at each event |
//! | `sharing` | invitations, teams, git mailboxes and files |
//! | `learning` | turns runs and conversations into lessons |
//! | `mistakes` | gives each mistake one identity at all sites, and counts whether it comes back |
//! | `recall` | chooses the lessons that an agent gets |
//! | `precedents` | keeps graded cases, and counts their answers for a task |
//! | `scripts` | runs an agent's script, and the routines that it calls |
//! | `banks` | this node's banks, and their replication |
//!
//! All of them build on `stats`, `config`, [`embedding`], `scope`, `privacy`, `workspace`, `packages`,
//! `environment`, `host`, [`api`], `activity` and `timing`.

mod backtest;
pub mod cli;
mod demo;
