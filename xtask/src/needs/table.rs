//! Every tool that a gate or task needs beyond those of the build, and where it comes from.

use super::cache::{Archive, Tool};
use super::system::{has_postgres, has_python, is_program};

const TESTS: &str = "other-tests";
const SCRIPTS: &[&str] = &["sdks", "pages", "helm"];
/// The gates whose tools are unpacked from archives.
const DOWNLOADS: &[&str] = &[TESTS, "helm", "licences", "advisories", "manual", "package", "pack"];
/// The gate `package` tries the packages. `pack` stands for only building them.
const PACKING: &[&str] = &["package", "pack"];

/// Tools are installed in this order.
pub const NEEDS: &[Need] = &[
    need("rustfmt", Source::Component { subcommand: "fmt" }).required_by(&["format", "fix"]),
    need("clippy", Source::Component { subcommand: "clippy" }).required_by(&["lints", "fix"]),
    package("git", "git").required_by(&["tidy", "advisories", "api"]).wanted_by(&[TESTS]),
    package("curl", "curl").required_by(&["sdks", "instructions"]).wanted_by(DOWNLOADS),
    package("unzip", "unzip").wanted_by(DOWNLOADS),
    package("zstd", "zstd").wanted_by(DOWNLOADS),
    package("bzip2", "bzip2").wanted_by(&["helm"]),
    package("xz", "xz-utils").wanted_by(&[TESTS]),
    package("openssl", "openssl").required_by(&["helm"]).wanted_by(&[TESTS]),
    package("tc", "iproute2").wanted_by(&[TESTS, "chaos", "package"]),
    package("faketime", "faketime").required_by(&["soak"]).wanted_by(&[TESTS, "chaos"]),
    package("xmllint", "libxml2-utils").wanted_by(&[TESTS]),
    package("nginx", "nginx").wanted_by(&[TESTS]),
    package("promtool", "prometheus").wanted_by(&[TESTS]),
    package("softhsm2-util", "softhsm2").wanted_by(&[TESTS]),
    need("initdb", Source::Package { debian: "postgresql", probe: has_postgres })
        .required_by(&["soak"])
        .wanted_by(&[TESTS]),
    need("python3", Source::Package { debian: "python3-venv", probe: has_python })
        .required_by(SCRIPTS)
        .wanted_by(&[TESTS, "soak"]),
    package("node", "nodejs").required_by(&["sdks", "pages"]),
    package("npm", "npm").required_by(&["sdks", "pages"]),
    package("php", "php-cli").required_by(&["sdks"]),
    package("javac", "default-jdk-headless").required_by(&["sdks"]),
    package("chromium", "chromium").required_by(&["pages"]),
    package("valgrind", "valgrind").required_by(&["instructions"]),
    package("dpkg-shlibdeps", "dpkg-dev").wanted_by(PACKING),
    package("busybox", "busybox").required_by(&["helm"]).wanted_by(PACKING),
    package("update-ca-certificates", "ca-certificates").wanted_by(PACKING),
    package("umoci", "umoci").wanted_by(&["package"]),
    package("jq", "jq").wanted_by(&["package"]),
    package("pgrep", "procps").wanted_by(&["package"]),
    package("mmdebstrap", "mmdebstrap").wanted_by(&["package"]),
    package("systemd-nspawn", "systemd-container").wanted_by(&["package"]),
    cached("the Python tools", Tool::Python).required_by(SCRIPTS).wanted_by(&[TESTS, "soak"]),
    cached("the Node tools", Tool::Node).required_by(&["sdks", "pages"]),
    cached("duckdb", Tool::Wheel { module: "duckdb_cli" })
        .required_by(&["soak"])
        .wanted_by(&[TESTS]),
    cached("weed", Tool::Download(SEAWEEDFS)).wanted_by(&[TESTS]),
    cached("helm", Tool::Download(HELM)).required_by(&["helm"]),
    cached("etcd", Tool::Download(ETCD)).required_by(&["helm"]),
    cached("kube-apiserver", Tool::Download(KUBERNETES)).required_by(&["helm"]),
    cached("kube-controller-manager", Tool::Download(KUBERNETES)).required_by(&["helm"]),
    cached("mdbook", Tool::Download(MDBOOK)).required_by(&["manual"]).wanted_by(PACKING),
    cached("cargo-deny", Tool::Crate { version: "0.19.0", prebuilt: Some(CARGO_DENY) })
        .required_by(&["licences", "advisories"]),
    cached("cargo-semver-checks", Tool::Crate { version: "0.51.0", prebuilt: None })
        .required_by(&["api"]),
];

const CARGO_DENY: Archive = Archive {
    file: "cargo-deny-0.19.0-hb17b654_0.conda",
    sha256: "2fde7b941f0dbffabd1bbf73bd28bc7f68b122b3aa096fb8da26feca76000ce8",
};
const ETCD: Archive = Archive {
    file: "etcd-3.4.16-ha8f183a_0.tar.bz2",
    sha256: "0ecaf7feef2caa0eb0d9f7fb5054c40a54d269167020ec870f8697617361e8a4",
};
const HELM: Archive = Archive {
    file: "kubernetes-helm-4.2.0-h519d9b9_0.conda",
    sha256: "3ffe57d53a8e727ac8c896efad0c2cd334bda2aa9d79332a0b63beccbbff693b",
};
const KUBERNETES: Archive = Archive {
    file: "kubernetes-server-1.34.3-h6950dcc_0.conda",
    sha256: "631a0431adb3dde7c9599b4dc0f8b8b2c53d2c7bb3b1dc558f66adef0024c907",
};
const MDBOOK: Archive = Archive {
    file: "mdbook-0.5.2-hb17b654_0.conda",
    sha256: "2657d098213214b835a905e8fadb4e07420e74743462e3fa8951c5b7cc6e1947",
};
const SEAWEEDFS: Archive = Archive {
    file: "seaweedfs-4.18-hfc2019e_0.conda",
    sha256: "9267bfd6eaa3b3c0fd8278f28cca98b8f63c8593b1ab02b309aad26043445288",
};

pub struct Need {
    pub name: &'static str,
    pub source: Source,
    /// The gates and tasks that cannot run without it.
    pub required_by: &'static [&'static str],
    /// Those that run without it, and themselves report what they skip.
    pub wanted_by: &'static [&'static str],
}

pub enum Source {
    /// A system package. `probe` gets the name of the need, and returns whether it is installed.
    Package {
        debian: &'static str,
        probe: fn(&str) -> bool,
    },
    /// A part of the Rust toolchain that rustup's minimal profile leaves out.
    Component {
        subcommand: &'static str,
    },
    Cache(Tool),
}

impl Need {
    pub fn is_used_by(&self, gate: &str) -> bool {
        self.required_by.contains(&gate) || self.wanted_by.contains(&gate)
    }

    const fn required_by(self, required_by: &'static [&'static str]) -> Self {
        Self { required_by, ..self }
    }

    const fn wanted_by(self, wanted_by: &'static [&'static str]) -> Self {
        Self { wanted_by, ..self }
    }
}

const fn need(name: &'static str, source: Source) -> Need {
    Need { name, source, required_by: &[], wanted_by: &[] }
}

const fn package(program: &'static str, debian: &'static str) -> Need {
    need(program, Source::Package { debian, probe: is_program })
}

const fn cached(name: &'static str, tool: Tool) -> Need {
    need(name, Source::Cache(tool))
}
