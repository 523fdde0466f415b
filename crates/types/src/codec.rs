//! The canonical encoding: little-endian integers, length-prefixed lists, fields in the order of
//! their declaration. Each value has exactly one encoding.
//!
//! Decoding is bounded: a length prefix is compared with the remaining bytes before memory is
//! allocated. [`decode_exact`] refuses trailing bytes. The format does not describe itself. A
//! change of a type's encoding therefore needs a new [`crate::hash::Domain`] tag for everything
//! that contains it.

mod reader;

use std::borrow::Cow;

use bytes::Bytes;

pub use self::reader::{DecodeError, Reader};

/// Stands before a value that otherwise begins with a list, if it has a part that the first release
/// does not know. No list is that long, so values without the part keep their bytes.
pub const EXTENDED: [u8; 4] = *b"more";

/// Most values take fewer bytes.
const BYTES_EXPECTED: usize = 256;
/// Memory that is allocated for a list before its elements are read, per byte of input. This
/// suffices for outcomes and receipts, the largest common elements.
const MEMORY_PER_BYTE: usize = 2;

/// A value with a canonical encoding.
pub trait Encode {
    /// Appends the canonical bytes to `out`.
    fn encode(&self, out: &mut Vec<u8>);

    /// Appends the canonical bytes of several values, one after the other.
    fn encode_each(values: &[Self], out: &mut Vec<u8>)
    where
        Self: Sized,
    {
        for value in values {
            value.encode(out);
        }
    }

    /// The approximate number of canonical bytes. It is rarely too low, so that the output buffer
    /// is allocated only once.
    fn bytes_estimate(&self) -> usize {
        BYTES_EXPECTED
    }

    /// Like [`Encode::bytes_estimate`], for several values. Most take about their size in memory.
    fn bytes_estimate_of_all(values: &[Self]) -> usize
    where
        Self: Sized,
    {
        size_of_val(values)
    }

    fn to_bytes(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(self.bytes_estimate());
        self.encode(&mut out);
        out
    }

    /// The canonical bytes, without a copy if the value stores them.
    fn held_bytes(&self) -> Cow<'_, [u8]> {
        Cow::Owned(self.to_bytes())
    }
}

/// A value that can be read back from its canonical encoding.
pub trait Decode: Sized {
    /// Fewest bytes that a value of this type takes. This bounds allocations.
    const BYTES_MIN: usize;

    /// Reads one value.
    ///
    /// # Errors
    /// [`DecodeError`] if the bytes are not canonical.
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError>;

    /// Reads `count` values.
    ///
    /// # Errors
    /// As [`Decode::decode`].
    fn decode_each(reader: &mut Reader<'_>, count: usize) -> Result<Vec<Self>, DecodeError> {
        // A value may take more memory than bytes. So the first allocation depends on the length of
        // the input, not on the announced count.
        let fitting = MEMORY_PER_BYTE * reader.remaining() / size_of::<Self>().max(1);
        let mut values = Vec::with_capacity(count.min(fitting));
        for _ in 0..count {
            values.push(Self::decode(reader)?);
        }
        Ok(values)
    }
}

/// Decodes one value from all of `bytes`.
///
/// # Errors
/// [`DecodeError`], also for trailing bytes.
pub fn decode_exact<T: Decode>(bytes: &[u8]) -> Result<T, DecodeError> {
    decode_all(Reader::new(bytes))
}

/// Decodes one value from all of `bytes`. Long byte strings in it share the memory of `bytes`
/// ([`Reader::shared`]).
///
/// # Errors
/// [`DecodeError`], also for trailing bytes.
pub fn decode_shared<T: Decode>(bytes: &Bytes) -> Result<T, DecodeError> {
    decode_all(Reader::shared(bytes))
}

fn decode_all<T: Decode>(mut reader: Reader<'_>) -> Result<T, DecodeError> {
    let value = T::decode(&mut reader)?;
    reader.finish()?;
    Ok(value)
}

macro_rules! integer {
    ($($type:ty),*) => {$(
        impl Encode for $type {
            #[inline]
            fn encode(&self, out: &mut Vec<u8>) {
                out.extend_from_slice(&self.to_le_bytes());
            }
        }
        impl Decode for $type {
            const BYTES_MIN: usize = size_of::<$type>();
            #[inline]
            fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
                Ok(<$type>::from_le_bytes(reader.array(stringify!($type))?))
            }
        }
    )*};
}
integer!(u8, u16, u32, u64, u128, i128);

impl Encode for bool {
    #[inline]
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(u8::from(*self));
    }
}

impl Decode for bool {
    const BYTES_MIN: usize = 1;
    #[inline]
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match u8::decode(reader)? {
            0 => Ok(false),
            1 => Ok(true),
            other => Err(DecodeError::Invalid { what: "flag", value: u64::from(other) }),
        }
    }
}

impl<const N: usize> Encode for [u8; N] {
    #[inline]
    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(self);
    }
}

impl<const N: usize> Decode for [u8; N] {
    const BYTES_MIN: usize = N;
    #[inline]
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        reader.array("byte array")
    }
}

impl<T: Encode> Encode for Option<T> {
    #[inline]
    fn encode(&self, out: &mut Vec<u8>) {
        self.is_some().encode(out);
        if let Some(value) = self {
            value.encode(out);
        }
    }
}

impl<T: Decode> Decode for Option<T> {
    const BYTES_MIN: usize = 1;
    #[inline]
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(if bool::decode(reader)? { Some(T::decode(reader)?) } else { None })
    }
}

impl<T: Encode> Encode for Box<T> {
    #[inline]
    fn encode(&self, out: &mut Vec<u8>) {
        T::encode(self, out);
    }

    fn bytes_estimate(&self) -> usize {
        T::bytes_estimate(self)
    }
}

impl<T: Decode> Decode for Box<T> {
    const BYTES_MIN: usize = T::BYTES_MIN;
    #[inline]
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        T::decode(reader).map(Self::new)
    }
}

impl<T: Encode> Encode for Vec<T> {
    #[inline]
    fn encode(&self, out: &mut Vec<u8>) {
        encode_list(self, out);
    }

    fn bytes_estimate(&self) -> usize {
        size_of::<u32>() + T::bytes_estimate_of_all(self)
    }
}

impl<T: Decode> Decode for Vec<T> {
    const BYTES_MIN: usize = 4;
    #[inline]
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        decode_list(reader, "list", LIST_LENGTH_MAX)
    }
}

impl<A: Encode, B: Encode> Encode for (A, B) {
    #[inline]
    fn encode(&self, out: &mut Vec<u8>) {
        self.0.encode(out);
        self.1.encode(out);
    }
}

impl<A: Decode, B: Decode> Decode for (A, B) {
    const BYTES_MIN: usize = A::BYTES_MIN + B::BYTES_MIN;
    #[inline]
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok((A::decode(reader)?, B::decode(reader)?))
    }
}

/// Most elements in a list without a smaller limit of its own.
pub const LIST_LENGTH_MAX: usize = 1 << 24;

/// Appends the `u32` count of a list.
///
/// # Panics
/// If the count is larger than `u32::MAX`. No list in memory is that long.
pub fn encode_count(count: usize, out: &mut Vec<u8>) {
    let count = u32::try_from(count).expect("lists are bounded far below 2^32 elements");
    count.encode(out);
}

/// Appends a `u32` count and the elements.
///
/// # Panics
/// If the list is longer than `u32::MAX`. No list in memory is that long.
pub fn encode_list<T: Encode>(list: &[T], out: &mut Vec<u8>) {
    encode_count(list.len(), out);
    out.reserve(T::bytes_estimate_of_all(list));
    T::encode_each(list, out);
}

/// Reads a list of at most `limit` elements.
///
/// # Errors
/// [`DecodeError::TooMany`] beyond `limit`, or the error of an element.
pub fn decode_list<T: Decode>(
    reader: &mut Reader<'_>,
    what: &'static str,
    limit: usize,
) -> Result<Vec<T>, DecodeError> {
    let count = reader.count(what, limit, T::BYTES_MIN)?;
    T::decode_each(reader, count)
}

/// Implements [`Encode`] and [`Decode`] for a struct, field by field.
///
/// ```
/// use tributary_types::canonical;
/// #[derive(Debug, PartialEq)]
/// struct Pair { left: u16, right: u64 }
/// canonical!(Pair { left: u16, right: u64 });
/// ```
#[macro_export]
macro_rules! canonical {
    ($name:ident { $($field:ident : $type:ty),+ $(,)? }) => {
        impl $crate::codec::Encode for $name {
            #[inline]
            fn encode(&self, out: &mut Vec<u8>) {
                $( $crate::codec::Encode::encode(&self.$field, out); )+
            }
        }
        impl $crate::codec::Decode for $name {
            const BYTES_MIN: usize = 0 $( + <$type as $crate::codec::Decode>::BYTES_MIN )+;
            #[inline]
            fn decode(
                reader: &mut $crate::codec::Reader<'_>,
            ) -> Result<Self, $crate::codec::DecodeError> {
                Ok(Self { $( $field: <$type as $crate::codec::Decode>::decode(reader)?, )+ })
            }
        }
    };
}

/// Implements [`Encode`] and [`Decode`] for an enum whose variants have one field each. Every
/// variant has a fixed tag byte.
///
/// ```
/// use tributary_types::canonical_enum;
/// #[derive(Debug, PartialEq)]
/// enum Either { Left(u16), Right(u64) }
/// canonical_enum!(Either, "either", { 1 => Left(u16), 2 => Right(u64) });
/// ```
#[macro_export]
macro_rules! canonical_enum {
    ($name:ident, $what:literal, { $($tag:literal => $variant:ident($type:ty)),+ $(,)? }) => {
        impl $crate::codec::Encode for $name {
            fn encode(&self, out: &mut Vec<u8>) {
                match self {
                    $( Self::$variant(value) => {
                        out.push($tag);
                        $crate::codec::Encode::encode(value, out);
                    } )+
                }
            }
            fn bytes_estimate(&self) -> usize {
                match self {
                    $( Self::$variant(value) => {
                        1 + $crate::codec::Encode::bytes_estimate(value)
                    } )+
                }
            }
        }
        impl $crate::codec::Decode for $name {
            const BYTES_MIN: usize = 1;
            fn decode(
                reader: &mut $crate::codec::Reader<'_>,
            ) -> Result<Self, $crate::codec::DecodeError> {
                match <u8 as $crate::codec::Decode>::decode(reader)? {
                    $( $tag => Ok(Self::$variant(<$type as $crate::codec::Decode>::decode(reader)?)), )+
                    other => Err($crate::codec::DecodeError::Invalid {
                        what: $what,
                        value: u64::from(other),
                    }),
                }
            }
        }
    };
}
