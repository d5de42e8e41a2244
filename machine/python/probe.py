# Connects to the zone proxy as a border would, up to the point where the proxy wants the border's certificate.
import pathlib, socket, ssl


def handshake(params):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.set_alpn_protocols(["h2"])
    # A border also trusts a CA that is not a root. Python before 3.10 lacks the flag.
    context.verify_flags |= getattr(ssl, "VERIFY_X509_PARTIAL_CHAIN", 0)
    if "authority" in params:
        # Python refuses other characters than ASCII, even in the comments between certificates.
        context.load_verify_locations(cadata=params["authority"].encode("ascii", "ignore").decode())
    else:
        context.load_default_certs()
    with socket.create_connection((params["host"], params["port"]), timeout=10) as connection:
        context.wrap_socket(connection, server_hostname=params["host"]).close()


def problem_of(params):
    try:
        retried(params["retrySeconds"], lambda: handshake(params))
        return ""
    except socket.gaierror:
        return "the name does not resolve"
    except ssl.SSLCertVerificationError as error:
        return "its certificate is not trusted (%s)" % error.verify_message
    except socket.timeout:
        return "the connection timed out"
    except OSError as error:
        return error.strerror or str(error)


def probe(params):
    problem = problem_of(params)
    return {"checks": [{"check": "zone proxy", "ok": not problem, **({"problem": problem} if problem else {})}]}


def main(params):
    folder = params["prefix"] + retried(300, lambda: metadata("meta-data/instance-id"))
    session = Session(Store(params["bucket"], params["region"]), folder + "/log", folder + "/result.json")
    session.finish(lambda: probe(params))


if __name__ == "__main__":
    main(json.loads(pathlib.Path(sys.argv[1]).read_text()))
