//! The flags that say how a table of past cases is read.

use std::path::PathBuf;

use clap::Args;

use crate::formats::table::Mapping;

#[derive(Debug, Default, Args)]
pub(super) struct TableArgs {
    /// A table's column with the task; repeat it for a task of several columns [default: found by its name, or all
    /// other columns]
    #[arg(long, value_name = "COLUMN")]
    pub input: Vec<String>,
    /// A table's column with the right answer [default: found by its name]
    #[arg(long, value_name = "COLUMN")]
    pub expected: Option<String>,
    /// A table's column with the date, optionally with ':dmy' or ':mdy'; 'none' ignores dates [default: found by its
    /// name]
    #[arg(long, value_name = "COLUMN")]
    pub date: Option<String>,
    /// A text file with the agent's system prompt
    #[arg(long, value_name = "FILE")]
    pub system: Option<PathBuf>,
}

impl TableArgs {
    pub fn mapping(&self) -> Mapping {
        Mapping::new(self.input.clone(), self.expected.clone(), self.date.clone())
    }
}
