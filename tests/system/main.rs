//! System tests, which run the `folklore` program as a user does.

mod access;
mod attempts;
mod background;
mod backtest;
mod bad_input;
mod banks;
mod compat;
mod config;
mod confinement;
mod damage;
mod data;
mod demo;
mod doctor;
mod documents;
mod durability;
mod failover;
mod fleet;
mod fleet_setup;
mod forget;
mod full_disk;
mod full_disk_reads;
mod generated;
mod history;
mod hooks;
mod idle;
mod import_cases;
mod import_inputs;
mod imported;
mod ingest;
mod install;
mod introductions;
#[cfg(unix)]
mod managing;
mod mcp;
mod neighbours;
mod network_recall;
mod offline;
mod one_home;
mod partition;
mod presence;
#[cfg(unix)]
mod privacy;
#[cfg(unix)]
mod project_install;
mod query_only;
mod queue;
mod reachability;
mod recall;
mod reflection;
mod relevance;
mod remote_client;
mod restore;
mod runs;
mod scan;
mod secrets;
#[cfg(unix)]
mod service;
mod sets;
mod spelling;
mod stats;
mod takeover;
mod telemetry;
mod threads;
mod tidy;
mod upgrade;
