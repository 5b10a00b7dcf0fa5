//! Storage, search, redaction and lesson extraction for a Folklore node.
//!
//! Each layer depends only on the layers listed for it:
//!
//! | layer | public modules | depends on |
//! | --- | --- | --- |
//! | redaction | [`redact`] | |
//! | what a lesson is | [`lesson_class`], [`evidence_labels`] | |
//! | run model | [`run`] | redaction |
//! | extraction | [`learn`] | run model, comparison of lessons |
//! | a home's plain files | [`integrity`], [`private_files`] | |
//! | run log | [`run_log`] | plain files |
//! | storage | [`storage`] | run model, redaction |
//! | search | [`search`] | |
//! | comparison of lessons | [`sameness`], [`phrases`] | search |
//! | examples | [`example`] | what a lesson is, run model, search |
//! | a fleet's nearest lessons | [`nearest`] | search, examples |
//! | catalogue | [`catalogue`] | all of the above |
//! | commit path | [`replica`] | storage, catalogue |

pub mod catalogue;
pub mod evidence_labels;
pub mod example;
pub mod files;
pub mod integrity;
pub mod learn;
pub mod lesson_class;
mod mapped;
pub mod memo;
pub mod nearest;
mod parallel;
pub mod phrases;
pub mod private_files;
mod raw;
pub mod redact;
pub mod replica;
pub mod run;
pub mod run_log;
pub mod sameness;
pub mod search;
pub mod storage;
