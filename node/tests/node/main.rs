//! Integration tests of the daemon as a library, in one binary so that it is linked once.

mod beside_procedures;
mod chat_models;
mod command;
mod common;
mod dishonest_holder;
mod doctor;
mod embedders;
mod fake_model;
mod fake_service;
mod fetch_near;
mod forgetting;
mod induction;
#[path = "../../../store/tests/search/labelled/mod.rs"]
mod labelled;
mod learn;
mod local_embedder;
mod merging;
mod network;
mod providers;
mod recall_gate;
mod reranker;
mod runs;
mod second_embedder;
mod secrets;
mod secrets_at_peers;
mod shared_runs;
