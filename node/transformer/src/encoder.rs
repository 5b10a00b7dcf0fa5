//! The forward pass of BERT and RoBERTa. The texts of a batch are stacked without padding, one row for each token.

use std::ops::Range;

use ndarray::{Array1, Array2, Axis, Zip, s};

use crate::{
    Error,
    config::{Activation, Network, Pooling},
    kernels::{Linear, gelu, softmax},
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

    /// The vectors of the tokens that `pooling` reads.
    pub fn forward(&self, texts: &[Vec<u32>], pooling: &Pooling) -> Result<Tokens, Error> {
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
        let mut tokens = Tokens { hidden: self.norm.apply(hidden), spans };
        for (number, layer) in (1..).zip(&self.layers) {
            tokens = match pooling {
                Pooling::Cls if number == self.layers.len() => layer.apply(&tokens.first_of_each_text(), &tokens)?,
                _ => layer.apply(&tokens, &tokens)?,
            };
        }
        Ok(tokens)
    }
}

/// The tokens of a batch.
pub(crate) struct Tokens {
    /// One row for each token.
    pub hidden: Array2<f32>,
    /// The rows of each text.
    pub spans: Vec<Range<usize>>,
}

impl Tokens {
    fn first_of_each_text(&self) -> Self {
        let rows: Vec<usize> = self.spans.iter().map(|span| span.start).collect();
        let hidden = self.hidden.select(Axis(0), &rows).as_standard_layout().into_owned();
        Self { hidden, spans: (0..rows.len()).map(|row| row..row + 1).collect() }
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

    /// The next vectors of the `wanted` tokens, which are some or all of the `context`.
    fn apply(&self, wanted: &Tokens, context: &Tokens) -> Result<Tokens, Error> {
        let attended = self.attention_output.apply(&self.attend(wanted, context)?)?;
        let hidden = self.attention_norm.apply(attended + &wanted.hidden);
        let mut intermediate = self.intermediate.apply(&hidden)?;
        match self.activation {
            Activation::Gelu => gelu(&mut intermediate)?,
            Activation::Relu => intermediate.mapv_inplace(|x| x.max(0.0)),
        }
        let hidden = self.output_norm.apply(self.output.apply(&intermediate)? + hidden);
        Ok(Tokens { hidden, spans: wanted.spans.clone() })
    }

    /// Multi-head self-attention within each text.
    fn attend(&self, wanted: &Tokens, context: &Tokens) -> Result<Array2<f32>, Error> {
        let width = wanted.hidden.ncols() / self.heads;
        let queries = self.query.apply(&wanted.hidden)? / (width as f32).sqrt();
        let keys = self.key.apply(&context.hidden)?;
        let values = self.value.apply(&context.hidden)?;
        let mut attended = Array2::zeros(wanted.hidden.raw_dim());
        for (rows, context_rows) in wanted.spans.iter().zip(&context.spans) {
            for head in 0..self.heads {
                let columns = head * width..(head + 1) * width;
                let block = s![rows.clone(), columns.clone()];
                let context_block = s![context_rows.clone(), columns];
                let mut shares = queries.slice(block).dot(&keys.slice(context_block).t());
                softmax(&mut shares)?;
                attended.slice_mut(block).assign(&shares.dot(&values.slice(context_block)));
            }
        }
        Ok(attended)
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
