//! Matrix products and activations, with the SIMD instructions that the CPU has at run time.

use ndarray::Array2;
use rten_gemm::{BiasVector, GemmExecutor, GemmInputA, GemmInputB, GemmOptions, PackedBMatrix};
use rten_simd::{SimdOp, SimdUnaryOp};
use rten_tensor::Matrix;
use rten_vecmath::{Gelu, Softmax};

use crate::{Error, weights::Weights};

/// A fully connected layer. Its weights are packed once, because packing costs more than a short text's product.
pub(crate) struct Linear {
    weight: PackedBMatrix<f32>,
    bias: Vec<f32>,
}

impl Linear {
    pub fn load(weights: &Weights, name: &str, inputs: usize, outputs: usize) -> Result<Self, Error> {
        let stored = weights.matrix(&format!("{name}.weight"), outputs, inputs)?;
        let bias = weights.vector(&format!("{name}.bias"), outputs)?;
        let weight = GemmExecutor::<f32>::new().prepack_b(matrix(&stored)?.transposed());
        Ok(Self { weight, bias: bias.to_vec() })
    }

    pub fn apply(&self, input: &Array2<f32>) -> Result<Array2<f32>, Error> {
        let mut output = Array2::zeros((input.nrows(), self.bias.len()));
        let input = GemmInputA::Unpacked(matrix(input)?);
        let options = GemmOptions { bias: Some(BiasVector::Row(&self.bias)), ..GemmOptions::default() };
        GemmExecutor::<f32>::new()
            .gemm(elements(&mut output)?, input, GemmInputB::Packed(&self.weight), options)
            .map_err(|error| Error::Inference(error.to_string()))?;
        Ok(output)
    }
}

/// Turns each row into shares that add up to one.
pub(crate) fn softmax(scores: &mut Array2<f32>) -> Result<(), Error> {
    let columns = scores.ncols();
    for row in elements(scores)?.chunks_mut(columns) {
        Softmax::new_mut(row).dispatch();
    }
    Ok(())
}

pub(crate) fn gelu(values: &mut Array2<f32>) -> Result<(), Error> {
    Gelu {}.map_mut(elements(values)?);
    Ok(())
}

fn matrix(array: &Array2<f32>) -> Result<Matrix<'_>, Error> {
    let elements = array.as_slice().ok_or_else(not_row_major)?;
    Ok(Matrix::from_data([array.nrows(), array.ncols()], elements))
}

fn elements(array: &mut Array2<f32>) -> Result<&mut [f32], Error> {
    array.as_slice_mut().ok_or_else(not_row_major)
}

fn not_row_major() -> Error {
    Error::Inference("a matrix is not in row-major order".into())
}
