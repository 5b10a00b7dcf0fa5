//! Reads tensors from a safetensors file: the length of a JSON header, that header, and little-endian numbers.

use std::{
    fs::File,
    io::{self, Read, Seek, SeekFrom},
    path::Path,
};

use ndarray::{Array1, Array2};
use serde::Deserialize;
use serde_json::{Map, Value};

use crate::Error;

pub(crate) const WEIGHTS: &str = "model.safetensors";
/// A model that was saved with a task's head has one of these before each name.
const PREFIXES: [&str; 3] = ["", "bert.", "roberta."];

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
enum Precision {
    F32,
    F16,
    Bf16,
}

impl Precision {
    fn bytes(self) -> usize {
        match self {
            Self::F32 => 4,
            Self::F16 | Self::Bf16 => 2,
        }
    }

    fn decode(self, bytes: &[u8]) -> Array1<f32> {
        let halves = bytes.as_chunks().0.iter().map(|half| u32::from(u16::from_le_bytes(*half)));
        match self {
            Self::F32 => bytes.as_chunks().0.iter().map(|number| f32::from_le_bytes(*number)).collect(),
            Self::Bf16 => halves.map(|bits| f32::from_bits(bits << 16)).collect(),
            // The fields move to their places in an `f32`, and the factor corrects the exponent's bias.
            Self::F16 => halves
                .map(|bits| f32::from_bits(((bits & 0x8000) << 16) | ((bits & 0x7fff) << 13)) * 2f32.powi(112))
                .collect(),
        }
    }
}

#[derive(Deserialize)]
struct TensorHeader {
    dtype: Precision,
    shape: Vec<usize>,
    data_offsets: (u64, u64),
}

/// Rows of numbers in the precision of the file. A vocabulary's table is most of a model, and a text needs few rows.
pub(crate) struct Table {
    precision: Precision,
    row_bytes: usize,
    bytes: Vec<u8>,
}

impl Table {
    pub fn row(&self, index: usize) -> Option<Array1<f32>> {
        self.bytes.chunks_exact(self.row_bytes).nth(index).map(|row| self.precision.decode(row))
    }
}

pub(crate) struct Weights {
    file: File,
    header: Map<String, Value>,
    data_start: u64,
}

impl Weights {
    pub fn open(folder: &Path) -> Result<Self, Error> {
        let open = || {
            let mut file = File::open(folder.join(WEIGHTS))?;
            let mut length = [0; 8];
            file.read_exact(&mut length)?;
            let header = read_range(&file, 8, u64::from_le_bytes(length))?;
            let data_start = 8 + header.len() as u64;
            io::Result::Ok(Self { file, header: serde_json::from_slice(&header)?, data_start })
        };
        open().map_err(|error| Error::file(WEIGHTS, error))
    }

    /// A tensor whose last dimension is `columns`.
    pub fn table(&self, name: &str, columns: usize) -> Result<Table, Error> {
        let old_name = name.replace("LayerNorm.weight", "LayerNorm.gamma").replace("LayerNorm.bias", "LayerNorm.beta");
        let mut names = PREFIXES.iter().flat_map(|prefix| [format!("{prefix}{name}"), format!("{prefix}{old_name}")]);
        let entry = names.find_map(|name| self.header.get(&name)).ok_or_else(|| invalid(name, "it is missing"))?;
        let TensorHeader { dtype, shape, data_offsets: (start, end) } =
            TensorHeader::deserialize(entry).map_err(|error| invalid(name, error))?;
        if columns == 0 || shape.last() != Some(&columns) {
            return Err(invalid(name, "its shape does not match config.json"));
        }
        let bytes = read_range(&self.file, self.data_start.saturating_add(start), end.saturating_sub(start));
        let bytes = bytes.map_err(|error| invalid(name, error))?;
        Ok(Table { precision: dtype, row_bytes: columns.saturating_mul(dtype.bytes()), bytes })
    }

    pub fn matrix(&self, name: &str, rows: usize, columns: usize) -> Result<Array2<f32>, Error> {
        let Table { precision, bytes, .. } = self.table(name, columns)?;
        precision.decode(&bytes).into_shape_with_order((rows, columns)).map_err(|error| invalid(name, error))
    }

    pub fn vector(&self, name: &str, length: usize) -> Result<Array1<f32>, Error> {
        self.table(name, length)?.row(0).ok_or_else(|| invalid(name, "it is empty"))
    }
}

fn invalid(tensor: &str, reason: impl std::fmt::Display) -> Error {
    Error::file(WEIGHTS, format!("{tensor}: {reason}"))
}

fn read_range(mut file: &File, start: u64, length: u64) -> io::Result<Vec<u8>> {
    if start.saturating_add(length) > file.metadata()?.len() {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    let mut bytes = vec![0; usize::try_from(length).map_err(io::Error::other)?];
    file.seek(SeekFrom::Start(start))?;
    file.read_exact(&mut bytes)?;
    Ok(bytes)
}
