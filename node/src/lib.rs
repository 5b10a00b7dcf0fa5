//! The `folklore` command. [`cli`] has the subcommands, of which `demo` and `backtest` have modules of their own.
//!
//! The rest of a node is in the crates below `node/`, which `docs/internals/architecture.md` describes:
//!
//! | area | crates |
//! | --- | --- |
//! | the daemon and its API | `daemon`, `api`, `api-server`, `api-handlers`, `listener`, `dashboard` |
//! | beside an agent | `hooks`, `gateway`, `client`, `events` |
//! | following a run | `event-handlers`, `run-lifecycle`, `run-log`, `scripts`, `script-engine` |
//! | choosing what an agent gets | `recall`, `precedents`, `embedding`, `transformer` |
//! | learning | `writer`, `model-jobs`, `ingest`, `mistakes`, `safety-checks`, `models`, `formats` |
//! | replication | `banks`, `sharing`, `net` |
//! | foundations | `config`, `scope`, `privacy`, `workspace`, `stats`, `pacing` |

mod backtest;
pub mod cli;
mod demo;
