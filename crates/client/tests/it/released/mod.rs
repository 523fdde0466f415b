//! The SDK of commit aee4b8e, and the types that its results lead to. If this does not compile, a
//! program that was written against that SDK does not either. Nothing here runs.
//!
//! Add what a later release exports. Change no line: keep the old name beside a new one.

#![expect(deprecated, reason = "these are the old names")]

fn any<T>() -> T {
    unreachable!("only compiled")
}

/// Futures must stay `Send`, because programs spawn them.
fn output<T>(_: impl Future<Output = T> + Send) -> T {
    any()
}

macro_rules! functions {
    ($($($name:ident)::+($($argument:ty),*) -> $result:ty;)*) => {
        $(const _: fn() = || { let _result: $result = $($name)::+($(any::<$argument>()),*); };)*
    };
}

macro_rules! async_functions {
    ($($($name:ident)::+($($argument:ty),*) -> $result:ty;)*) => {
        $(const _: fn() = || {
            let _result: $result = output($($name)::+($(any::<$argument>()),*));
        };)*
    };
}

macro_rules! constants {
    ($($($name:ident)::+: $type:ty;)*) => { $(const _: $type = $($name)::+;)* };
}

macro_rules! structs {
    ($($name:ty { $($field:tt: $type:ty),* })*) => {
        $($(const _: fn(&$name) -> &$type = |value| &value.$field;)*)*
    };
}

macro_rules! enums {
    ($($name:ident { $($variant:ident $(($($part:ty),*))? $({ $($field:ident: $type:ty),* })?),* })*) => {
        $($(const _: fn() -> $name = || {
            $name::$variant $(($(any::<$part>()),*))? $({ $($field: any::<$type>(),)* })?
        };)*)*
    };
}

macro_rules! traits {
    ($($($name:ty),+ => [$($bounds:tt)*];)*) => {
        $(const _: fn() = || {
            fn has<T: $($bounds)*>() {}
            $(has::<$name>();)+
        };)*
    };
}

mod functions;
mod names;
mod second_names;
mod traits;
mod types;
