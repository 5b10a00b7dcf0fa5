//! The forward pass of BERT and RoBERTa. The texts of a batch are stacked without padding, one row for each token.

use std::{f32::consts::FRAC_1_SQRT_2, ops::Range};

use ndarray::{Array1, Array2, Zip, s};

use crate::{
    Error,
    config::{Activation, Network},
    weights::{Table, Weights},
};

pub(crate) struct Encoder {
    words: Table,
    positions: Table,
    first_position: usize,
    token_type: Array1<f32>,
    norm: LayerNorm,
    layers: Vec<Layer>,
}

impl Encoder {
    pub fn load(weights: &Weights, network: &Network) -> Result<Self, Error> {
        let layer = |number| Layer::load(weights, &format!("encoder.layer.{number}"), network);
        Ok(Self {
            words: weights.table("embeddings.word_embeddings.weight", network.hidden_size)?,
            positions: weights.table("embeddings.position_embeddings.weight", network.hidden_size)?,
            first_position: network.first_position(),
            token_type: weights.vector("embeddings.token_type_embeddings.weight", network.hidden_size)?,
            norm: LayerNorm::load(weights, "embeddings.LayerNorm", network)?,
            layers: (0..network.num_hidden_layers).map(layer).collect::<Result<_, _>>()?,
        })
    }

    /// The vectors of all tokens, and the rows of each text.
    pub fn forward(&self, texts: &[Vec<u32>]) -> Result<(Array2<f32>, Vec<Range<usize>>), Error> {
        let mut hidden = Array2::zeros((texts.iter().map(Vec::len).sum(), self.token_type.len()));
        let mut spans = Vec::new();
        let mut start = 0;
        for tokens in texts {
            for (offset, token) in tokens.iter().enumerate() {
                let rows = self.words.row(*token as usize).zip(self.positions.row(self.first_position + offset));
                let (word, position) = rows.ok_or_else(|| Error::Inference(format!("token {token} has no vector")))?;
                hidden.row_mut(start + offset).assign(&(word + position + &self.token_type));
            }
            spans.push(start..start + tokens.len());
            start += tokens.len();
        }
        let embedded = self.norm.apply(hidden);
        Ok((self.layers.iter().fold(embedded, |hidden, layer| layer.apply(hidden, &spans)), spans))
    }
}

struct Layer {
    heads: usize,
    query: Linear,
    key: Linear,
    value: Linear,
    attention_output: Linear,
    attention_norm: LayerNorm,
    intermediate: Linear,
    activation: Activation,
    output: Linear,
    output_norm: LayerNorm,
}

impl Layer {
    fn load(weights: &Weights, layer: &str, network: &Network) -> Result<Self, Error> {
        let Network { hidden_size, intermediate_size, .. } = *network;
        let linear = |name, inputs, outputs| Linear::load(weights, &format!("{layer}.{name}"), inputs, outputs);
        let norm = |name| LayerNorm::load(weights, &format!("{layer}.{name}"), network);
        Ok(Self {
            heads: network.num_attention_heads,
            query: linear("attention.self.query", hidden_size, hidden_size)?,
            key: linear("attention.self.key", hidden_size, hidden_size)?,
            value: linear("attention.self.value", hidden_size, hidden_size)?,
            attention_output: linear("attention.output.dense", hidden_size, hidden_size)?,
            attention_norm: norm("attention.output.LayerNorm")?,
            intermediate: linear("intermediate.dense", hidden_size, intermediate_size)?,
            activation: network.hidden_act,
            output: linear("output.dense", intermediate_size, hidden_size)?,
            output_norm: norm("output.LayerNorm")?,
        })
    }

    fn apply(&self, hidden: Array2<f32>, spans: &[Range<usize>]) -> Array2<f32> {
        let attended = self.attention_output.apply(&self.attend(&hidden, spans));
        let hidden = self.attention_norm.apply(attended + hidden);
        let mut intermediate = self.intermediate.apply(&hidden);
        match self.activation {
            Activation::Gelu => intermediate.mapv_inplace(gelu),
            Activation::Relu => intermediate.mapv_inplace(|x| x.max(0.0)),
        }
        self.output_norm.apply(self.output.apply(&intermediate) + hidden)
    }

    /// Multi-head self-attention within each span of rows.
    fn attend(&self, hidden: &Array2<f32>, spans: &[Range<usize>]) -> Array2<f32> {
        let width = hidden.ncols() / self.heads;
        let queries = self.query.apply(hidden) / (width as f32).sqrt();
        let keys = self.key.apply(hidden);
        let values = self.value.apply(hidden);
        let mut attended = Array2::zeros(hidden.raw_dim());
        for span in spans {
            for head in 0..self.heads {
                let block = s![span.clone(), head * width..(head + 1) * width];
                let shares = softmax(queries.slice(block).dot(&keys.slice(block).t()));
                attended.slice_mut(block).assign(&shares.dot(&values.slice(block)));
            }
        }
        attended
    }
}

struct Linear {
    /// One row for each input, which multiplies faster than the file's layout.
    weight: Array2<f32>,
    bias: Array1<f32>,
}

impl Linear {
    fn load(weights: &Weights, name: &str, inputs: usize, outputs: usize) -> Result<Self, Error> {
        let stored = weights.matrix(&format!("{name}.weight"), outputs, inputs)?;
        let bias = weights.vector(&format!("{name}.bias"), outputs)?;
        Ok(Self { weight: stored.t().as_standard_layout().into_owned(), bias })
    }

    fn apply(&self, input: &Array2<f32>) -> Array2<f32> {
        input.dot(&self.weight) + &self.bias
    }
}

struct LayerNorm {
    weight: Array1<f32>,
    bias: Array1<f32>,
    epsilon: f32,
}

impl LayerNorm {
    fn load(weights: &Weights, name: &str, network: &Network) -> Result<Self, Error> {
        Ok(Self {
            weight: weights.vector(&format!("{name}.weight"), network.hidden_size)?,
            bias: weights.vector(&format!("{name}.bias"), network.hidden_size)?,
            epsilon: network.layer_norm_eps,
        })
    }

    fn apply(&self, mut hidden: Array2<f32>) -> Array2<f32> {
        let size = hidden.ncols() as f32;
        for mut row in hidden.rows_mut() {
            row -= row.sum() / size;
            let scale = (row.dot(&row) / size + self.epsilon).sqrt().recip();
            Zip::from(row)
                .and(&self.weight)
                .and(&self.bias)
                .for_each(|x, weight, bias| *x = *x * scale * weight + bias);
        }
        hidden
    }
}

fn softmax(mut scores: Array2<f32>) -> Array2<f32> {
    for mut row in scores.rows_mut() {
        let max = row.fold(f32::NEG_INFINITY, |max, score| max.max(*score));
        row.mapv_inplace(|score| (score - max).exp());
        row *= row.sum().recip();
    }
    scores
}

/// Uses formula 7.1.28 of Abramowitz and Stegun for the error function. It needs no `exp`, so its loop is vectorised.
fn gelu(x: f32) -> f32 {
    const COEFFICIENTS: [f32; 7] = [4.30638e-5, 2.765672e-4, 1.520143e-4, 9.270527e-3, 4.228201e-2, 7.052308e-2, 1.0];
    let z = x.abs() * FRAC_1_SQRT_2;
    let polynomial = COEFFICIENTS.iter().fold(0.0, |sum, coefficient| sum * z + coefficient);
    let erf = 1.0 - polynomial.powi(16).recip();
    0.5 * (x + x.abs() * erf)
}
