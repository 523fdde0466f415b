//! Compiles the static library of RocksDB in a fraction of the time that its crate takes.
//!
//! `librocksdb-sys` compiles 342 sources one by one, and spends three quarters of the time on the
//! same headers. Here up to [`SOURCES_PER_UNIT`] sources are included into one file and compiled
//! together, after precompiled headers. The sources and the flags are those of the crate, apart from
//! [`UNUSED`] and [`optimization`].
//!
//! The library is kept between runs and shared by checkouts. `.cargo/config.toml` includes
//! `.cargo/rocksdb.toml` if it exists, which makes cargo link the library. Without that file, cargo
//! builds RocksDB by itself.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use anyhow::{Context, Result, bail};
use serde_json::Value;

use crate::command;

/// The flags below are from the `build.rs` of this version.
const CRATE_VERSION: &str = "0.19.0+11.8.1";
/// Increase it when the flags or the sources change. Then the library is built again.
const RECIPE: u32 = 3;
/// With more sources in a file, the last compiler would run alone for too long.
const SOURCES_PER_UNIT: usize = 16;
/// Most memory that one compiler needs.
const COMPILER_MEMORY_KIB: u64 = 1_400_000;
/// The variable that tells `librocksdb-sys` the folder of a built library.
const FOLDER_VARIABLE: &str = "ROCKSDB_LIB_DIR";
/// The crate replaces this source by a generated one.
const GENERATED_BY_CRATE: &str = "util/build_version.cc";
/// The sources whose paths begin like this have features that no node uses. If the linker misses a
/// symbol of RocksDB, remove its source from this list.
const UNUSED: &[&str] = &[
    "db/db_impl/db_impl_follower",
    "db/experimental",
    "db/repair",
    "table/external_table",
    "table/sst_file_dumper",
    "table/sst_file_reader",
    "test_util/",
    "tools/",
    "utilities/agg_merge/",
    "utilities/backup/",
    "utilities/blob_db/",
    "utilities/cache_dump",
    "utilities/cassandra/",
    "utilities/checkpoint/",
    "utilities/copy_engine/",
    "utilities/fault_injection",
    "utilities/option_change",
    "utilities/persistent_cache/",
    "utilities/secondary_index/",
    "utilities/simulator_cache/",
    "utilities/sorted_run",
    "utilities/transactions/lock/",
    "utilities/transactions/optimistic",
    "utilities/transactions/pessimistic",
    "utilities/transactions/transaction",
    "utilities/transactions/write",
];
/// Most sources include these headers.
const COMMON_HEADERS: &str = "#include <cstdint>\n#include \"db/db_impl/db_impl.h\"\n";
const LIGHT: &str = "-O1";
const FULL: &str = "-O2";

/// The library runs on every x86-64 machine, so SSE2 is the only extension that it uses.
///
/// RocksDB chooses its code for CRC-32C when it is compiled, and this is the slow one. It takes
/// less than 0.1% of the time of `crates/storage/examples/archive.rs` (`perf record`): tables have
/// XXH3 checksums. Only manifests, certificates in the write-ahead log and blobs have CRC-32C.
const FLAGS: [&str; 19] = [
    "-fPIC",
    "-ffunction-sections",
    "-fdata-sections",
    "-fno-omit-frame-pointer",
    "-m64",
    "-std=c++20",
    "-w",
    "-DLZ4=1",
    "-DNDEBUG=1",
    "-DHAVE_ALIGNED_NEW",
    "-DHAVE_UINT128_EXTENSION",
    "-DOS_LINUX",
    "-DROCKSDB_PLATFORM_POSIX",
    "-DROCKSDB_LIB_IO_POSIX",
    "-DROCKSDB_SCHED_GETCPU_PRESENT",
    "-DROCKSDB_AUXV_GETAUXVAL_PRESENT",
    "-DROCKSDB_FALLOCATE_PRESENT",
    "-DROCKSDB_RANGESYNC_PRESENT",
    "-msse2",
];

/// Builds the library if it is missing, and configures cargo to link it.
///
/// If the build fails, prints a warning. Cargo then builds RocksDB by itself, which takes longer
/// but works everywhere.
pub fn prepare() -> Result<()> {
    if !cfg!(all(target_os = "linux", target_arch = "x86_64")) {
        return Ok(());
    }
    let folder = folder()?;
    let own_choice = std::env::var_os(FOLDER_VARIABLE).filter(|set| !is_ours(Path::new(set)));
    if own_choice.is_some() {
        return Ok(());
    }
    if !folder.join("librocksdb.a").is_file()
        && let Err(error) = build(&folder)
    {
        eprintln!("warning: cargo builds RocksDB file by file, which takes longer: {error:#}");
        return remove_config();
    }
    write_config(&folder)
}

/// The folder of the library. Its name contains the versions of RocksDB, compiler and recipe.
fn folder() -> Result<PathBuf> {
    let compiler =
        command::read(command::program("c++").args(["-dumpfullversion", "-dumpversion"]))?;
    let (_, rocksdb) = CRATE_VERSION
        .split_once('+')
        .context("the crate's version does not name that of RocksDB")?;
    Ok(archives()?.join(format!("{rocksdb}-c++{}-{RECIPE}", compiler.trim())))
}

fn archives() -> Result<PathBuf> {
    Ok(command::tools_dir()?.join("rocksdb"))
}

fn is_ours(folder: &Path) -> bool {
    archives().is_ok_and(|archives| folder.starts_with(archives))
}

fn config_path() -> PathBuf {
    command::root().join(".cargo").join("rocksdb.toml")
}

/// Writes `.cargo/rocksdb.toml`, but only if it changes, because cargo reads it at each call.
fn write_config(folder: &Path) -> Result<()> {
    let folder = folder.to_str().context("the cache's path is not UTF-8")?;
    let folder = toml::Value::from(folder);
    let text = format!(
        "# Written by `cargo xtask setup`. Without this file cargo builds RocksDB by itself.\n\
         [env]\n\
         {FOLDER_VARIABLE} = {{ value = {folder}, force = true }}\n\
         ROCKSDB_STATIC = \"1\"\n"
    );
    let path = config_path();
    if fs::read_to_string(&path).is_ok_and(|before| before == text) {
        return Ok(());
    }
    fs::write(&path, text).with_context(|| path.display().to_string())
}

fn remove_config() -> Result<()> {
    let path = config_path();
    if !path.exists() {
        return Ok(());
    }
    fs::remove_file(&path).with_context(|| path.display().to_string())
}

/// Compiles in a temporary folder and moves the library at the end, so an interrupted build leaves
/// no incomplete library.
fn build(folder: &Path) -> Result<()> {
    let metadata = ["metadata", "--locked", "--format-version", "1"];
    let packages: Value = serde_json::from_str(&command::read(&mut command::cargo(metadata))?)
        .context("cargo metadata")?;
    let (version, sources) = package(&packages, "librocksdb-sys")?;
    if version != CRATE_VERSION {
        bail!("librocksdb-sys is {version}, but the flags are for {CRATE_VERSION}");
    }
    let (_, lz4) = package(&packages, "lz4-sys")?;
    let parent = folder.parent().context("the folder of the library has no parent")?;
    let scratch = parent.join(format!("building-{}", std::process::id()));
    fs::create_dir_all(&scratch).with_context(|| scratch.display().to_string())?;
    let built = compile(&sources, &lz4.join("liblz4/lib"), &scratch).and_then(|()| {
        let archive = folder.join("librocksdb.a");
        fs::create_dir_all(folder).with_context(|| folder.display().to_string())?;
        fs::rename(scratch.join("librocksdb.a"), &archive).context("moving the library")
    });
    fs::remove_dir_all(&scratch).with_context(|| scratch.display().to_string())?;
    built
}

/// The version and the folder of a package.
fn package(metadata: &Value, name: &str) -> Result<(String, PathBuf)> {
    let packages = metadata["packages"].as_array().context("cargo metadata: no packages")?;
    let found = packages.iter().find(|package| package["name"] == name);
    let found = found.with_context(|| format!("cargo metadata: no package {name}"))?;
    let version = found["version"].as_str().context("cargo metadata: no version")?.to_owned();
    let manifest =
        Path::new(found["manifest_path"].as_str().context("cargo metadata: no manifest")?);
    Ok((
        version,
        manifest.parent().context("cargo metadata: the manifest has no folder")?.to_owned(),
    ))
}

fn compile(sources: &Path, lz4: &Path, scratch: &Path) -> Result<()> {
    let list = fs::read_to_string(sources.join("rocksdb_lib_sources.txt"))
        .context("reading the crate's list of sources")?;
    let units = write_units(&list, sources, scratch)?;
    let jobs = jobs();
    println!("compiling RocksDB in {} parts, {jobs} at a time; a few minutes, once", units.len());
    let mut includes = Vec::new();
    for folder in [&sources.join("rocksdb/include"), &sources.join("rocksdb"), sources, lz4] {
        includes.extend(["-I".into(), folder.as_os_str().to_owned()]);
    }
    let compiler = |level: &str| {
        let mut compiler = command::program("c++");
        compiler.arg(level).args(FLAGS).args(&includes);
        compiler
    };
    // The compiler finds a precompiled header beside its source.
    let header = |level: &str| scratch.join(format!("common{level}.h"));
    for level in [LIGHT, FULL] {
        fs::write(header(level), COMMON_HEADERS).context("writing the common header")?;
        command::run(compiler(level).args(["-x", "c++-header"]).arg(header(level)))?;
    }
    let (next, done) = (AtomicUsize::new(0), AtomicUsize::new(0));
    let work = || -> Result<()> {
        while let Some((unit, level)) = units.get(next.fetch_add(1, Ordering::Relaxed)) {
            let mut compiler = compiler(level);
            compiler.arg("-include").arg(header(level)).arg("-c").arg(unit);
            command::run(compiler.arg("-o").arg(unit.with_extension("o")))?;
            let done = done.fetch_add(1, Ordering::Relaxed) + 1;
            println!("compiled part {done} of {} of RocksDB", units.len());
        }
        Ok(())
    };
    thread::scope(|scope| {
        let workers: Vec<_> = (0..jobs).map(|_| scope.spawn(work)).collect();
        workers.into_iter().try_for_each(|worker| match worker.join() {
            Ok(outcome) => outcome,
            Err(_) => bail!("a compiling thread panicked"),
        })
    })?;
    let mut archive: Command = command::program("ar");
    archive.arg("crs").arg(scratch.join("librocksdb.a"));
    command::run(archive.args(units.iter().map(|(unit, _)| unit.with_extension("o"))))
}

/// Nodes store few, large values. So the folders that work on each byte are optimized more than
/// the others, which shortens the first build.
fn optimization(source: &str) -> &'static str {
    match top_folder(source) {
        "cache" | "memory" | "memtable" | "table" | "util" => FULL,
        _ => LIGHT,
    }
}

/// Writes one file for each group of sources, and returns each with its optimization. The largest is
/// first, because it takes longest.
fn write_units(list: &str, sources: &Path, scratch: &Path) -> Result<Vec<(PathBuf, &'static str)>> {
    let mut units = Vec::new();
    for (number, group) in groups(list).iter().enumerate() {
        let path = scratch.join(format!("{number}.cc"));
        let mut file = File::create(&path).with_context(|| path.display().to_string())?;
        let mut bytes = 0;
        for source in group {
            let source = sources.join("rocksdb").join(source);
            bytes += fs::metadata(&source).with_context(|| source.display().to_string())?.len();
            writeln!(file, "#include \"{}\"", source.display())?;
        }
        units.push((bytes, (path, optimization(group[0]))));
    }
    let own = scratch.join("build_version.cc");
    fs::copy(sources.join("build_version.cc"), &own)
        .context("copying the crate's build_version.cc")?;
    units.push((0, (own, LIGHT)));
    units.sort_by_key(|(bytes, _)| std::cmp::Reverse(*bytes));
    Ok(units.into_iter().map(|(_, unit)| unit).collect())
}

/// Groups the sources to compile together. Each group is from one top folder, where private names
/// do not collide.
fn groups(list: &str) -> Vec<Vec<&str>> {
    let mut groups: Vec<Vec<&str>> = Vec::new();
    let mut sources: Vec<&str> = list.lines().map(str::trim).collect();
    sources.retain(|source| !source.is_empty() && *source != GENERATED_BY_CRATE);
    sources.retain(|source| !UNUSED.iter().any(|start| source.starts_with(start)));
    sources.sort_by_key(|source| top_folder(source));
    for source in sources {
        match groups.last_mut() {
            Some(group)
                if group.len() < SOURCES_PER_UNIT && top_folder(group[0]) == top_folder(source) =>
            {
                group.push(source);
            }
            _ => groups.push(vec![source]),
        }
    }
    groups
}

fn top_folder(source: &str) -> &str {
    source.split_once('/').map_or("", |(folder, _)| folder)
}

/// Number of compilers for which there are cores and memory.
fn jobs() -> usize {
    let cores = command::cores();
    let memory = fs::read_to_string("/proc/meminfo").unwrap_or_default();
    let free = memory.lines().find_map(|line| line.strip_prefix("MemAvailable:"));
    let free = free.and_then(|rest| rest.trim().trim_end_matches(" kB").parse::<u64>().ok());
    let by_memory = free.map_or(1, |kib| kib / COMPILER_MEMORY_KIB).max(1);
    cores.min(usize::try_from(by_memory).unwrap_or(cores))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_flags_are_those_of_the_version_that_is_built() {
        let lock = fs::read_to_string(command::root().join("Cargo.lock")).unwrap();
        let entry = format!("name = \"librocksdb-sys\"\nversion = \"{CRATE_VERSION}\"\n");
        assert!(
            lock.contains(&entry),
            "librocksdb-sys has changed: compare FLAGS with its build.rs, then CRATE_VERSION"
        );
    }

    #[test]
    fn sources_of_a_folder_are_compiled_together_without_generated_and_unused_ones() {
        let many = (0..20).map(|number| format!("db/{number}.cc\n")).collect::<String>();
        let list = format!(
            "cache/a.cc\n{many}util/build_version.cc\nutil/b.cc\ncache/d/c.cc\ntools/e.cc\n"
        );
        let groups = groups(&list);
        let sizes: Vec<_> =
            groups.iter().map(|group| (top_folder(group[0]), group.len())).collect();
        assert_eq!(sizes, [("cache", 2), ("db", 16), ("db", 4), ("util", 1)]);
    }
}
