// VersityGW with its backend for folders. The others speak to clouds, and take most of the time to build.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/versity/versitygw/backend/meta"
	"github.com/versity/versitygw/backend/posix"
	"github.com/versity/versitygw/embedgw"
)

// Set by the linker.
var version string

// The options of the official program that are needed, and no others.
func main() {
	port := flag.String("port", ":7070", "")
	region := flag.String("region", "us-east-1", "")
	quiet := flag.Bool("quiet", false, "")
	isVersion := flag.Bool("version", false, "")
	flag.Parse()
	if *isVersion {
		fmt.Println("Version  :", version)
		return
	}
	if flag.Arg(0) != "posix" {
		log.Fatalf("%q is not built in", flag.Arg(0))
	}
	posixFlags := flag.NewFlagSet("posix", flag.ExitOnError)
	versions := posixFlags.String("versioning-dir", "", "")
	sidecar := posixFlags.String("sidecar", "", "")
	_ = posixFlags.Parse(flag.Args()[1:])

	var about meta.MetadataStorer = meta.XattrMeta{}
	if *sidecar != "" {
		files, err := meta.NewSideCar(*sidecar)
		orDie(err)
		about = files
	}
	options := posix.PosixOpts{
		VersioningDir: *versions, SideCarDir: *sidecar,
		Concurrency: 5_000, IOBufferSize: 1 << 20, CopyObjectThreshold: 5 << 30,
	}
	options.SetNewDirPerm(0o755)
	options.SetNewFilePerm(0o644)
	objects, err := posix.New(posixFlags.Arg(0), about, options)
	orDie(err)

	ended, _ := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	orDie(embedgw.RunVersityGW(ended, objects, &embedgw.Config{
		RootUserAccess: os.Getenv("ROOT_ACCESS_KEY"), RootUserSecret: os.Getenv("ROOT_SECRET_KEY"),
		Region: *region, Ports: []string{*port}, Quiet: *quiet, Version: version,
		MaxConnections: 250_000, MaxRequests: 100_000, MultipartMaxParts: 10_000,
	}))
}

func orDie(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
